package console

import (
	"errors"

	"github.com/spf13/cobra"
)

// AddFile gives a command the flag -f for one file. A second -f is refused: it would
// take the place of the first without a word.
func AddFile(cmd *cobra.Command, file *string, usage string) {
	cmd.Flags().VarP(oneFile{file}, "filename", "f", usage)
}

// oneFile is the value of a flag that may be given once.
type oneFile struct{ name *string }

func (f oneFile) String() string {
	if f.name == nil {
		return ""
	}
	return *f.name
}

func (f oneFile) Set(name string) error {
	if *f.name != "" {
		return errors.New("this command reads only one file; put all documents into one file, separated by ---")
	}
	*f.name = name
	return nil
}

func (oneFile) Type() string { return "string" }
