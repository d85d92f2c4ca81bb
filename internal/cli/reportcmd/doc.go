// Package reportcmd has muster report and muster journal, which read a run and change nothing.
package reportcmd
