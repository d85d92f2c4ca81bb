//go:build !race

package memberlist

// large is the size of a large mesh.
const large = 60
