// Package plancmd has muster plan with its subcommands, and muster trial. Package plan does the search, and package trial derives the copy.
package plancmd
