// Package shelltest runs printed commands in the shells that operators use.
package shelltest
