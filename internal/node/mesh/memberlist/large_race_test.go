//go:build race

package memberlist

// large is the size of a large mesh. The race detector makes 60 nodes take a quarter of a minute.
const large = 30
