// Package plancmd has muster plan and its subcommands. Package plan does the search.
package plancmd
