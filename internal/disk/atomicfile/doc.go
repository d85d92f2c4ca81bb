// Package atomicfile replaces a file so that readers see either its old or its new content.
package atomicfile
