package drift

import "github.com/muster-dev/muster/internal/migrate/change/addondiff"

// A Remake says whether an edit of an add-on can be made again after the update that undoes it. It is zero for any other change.
type Remake struct {
	// IsPossible means that a user who may patch the object can.
	IsPossible bool
	// Obstacle says why the kubeconfig's user cannot. It has no values.
	Obstacle string
}

// Works reports whether the kubeconfig's user can make the edit again.
func (r Remake) Works() bool { return r.IsPossible && r.Obstacle == "" }

// Remakes has the [Remake] of each edit that was tried.
type Remakes map[editKey]Remake

type editKey struct {
	object addondiff.ID
	path   string
}

// Set adds the remake of an edit.
func (all Remakes) Set(object addondiff.ID, path addondiff.Path, r Remake) {
	all[editKey{object, path.String()}] = r
}

func (all Remakes) of(e addondiff.Edit) Remake { return all[editKey{e.Object, e.Path.String()}] }
