package secretfile

import "io/fs"

// checkMode accepts every file: on Windows the mode does not tell who has access.
func checkMode(string, fs.FileMode) error { return nil }
