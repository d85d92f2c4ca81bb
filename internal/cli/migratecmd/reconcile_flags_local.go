package migratecmd

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// localFlags are the flags that this user has given to one run on this machine. They are a file in the user's cache.
type localFlags struct {
	path string // empty if the user has no cache
	// flags are by name. Custom checks are by the key that the journal has of them, since each direction has its own.
	flags map[string]localFlag
}

type localFlag struct {
	Values []string `json:"values"`
	// Dir is the working directory in which a custom check was given.
	Dir string `json:"dir,omitempty"`
}

// readLocalFlags returns the flags of a plan's run. A file that cannot be read has none, so that they are asked for again.
func readLocalFlags(file plan.File) localFlags {
	l := localFlags{flags: make(map[string]localFlag)}
	if cache, err := os.UserCacheDir(); err == nil {
		l.path = filepath.Join(cache, "muster", "flags", filepath.Base(file.Problem.Cluster+"-"+runstate.RunID(file))+".json")
	}
	if readJSONFile(l.path, &l.flags) != nil {
		clear(l.flags)
	}

	return l
}

// checks returns the custom checks that were saved under a key.
func (l localFlags) checks(key string) localFlag {
	if saved := l.flags[key]; saved.Dir != "" { // and not another flag, by its name
		return saved
	}

	var values []string // the cache may instead have a file for each key, which names no directory
	if l.path == "" || readJSONFile(filepath.Join(filepath.Dir(l.path), filepath.Base(key)+".json"), &values) != nil {
		return localFlag{}
	}

	return localFlag{Values: values}
}

// update stores some flags, and keeps the others. A flag without values is removed.
func (l localFlags) update(changes map[string]localFlag) error {
	all := make(map[string]localFlag)
	maps.Copy(all, l.flags)
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_ string, f localFlag) bool { return len(f.Values) == 0 })

	if len(all) == 0 && len(l.flags) == 0 {
		return nil
	}
	if l.path == "" {
		return errors.New("the user has no cache directory")
	}

	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(l.path), 0o700); err != nil {
		return err
	}

	return os.WriteFile(l.path, data, 0o600)
}

func readJSONFile(path string, into any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
