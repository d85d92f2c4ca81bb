// Package cmdflags has the flags that several groups of commands share, and reads the input that they name.
package cmdflags
