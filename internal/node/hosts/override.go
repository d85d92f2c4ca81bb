package hosts

import (
	"net/netip"
	"slices"
)

// An Override is a line above the block that gives one of the block's names an address.
// Resolvers return addresses in the order of the file, so clients try it first.
type Override struct {
	Path string
	Line int // from 1
	Name string
	Addr netip.Addr
	// InBlock says that the block has the same address for the name.
	InBlock bool
}

// Overrides returns the hosts file lines above the managed block that map one of its names, and so take precedence. It
// returns none unless the block is this Keeper's and up to date: its State has the reason then.
func (k *Keeper) Overrides() []Override {
	if k.Status().State != "ok" {
		return nil
	}
	content, err := (&File{cfg: k.cfg, fsys: osFS{}}).read()
	if err != nil {
		return nil
	}
	return findOverridingLinesAboveBlock(k.cfg.Path, content)
}

func findOverridingLinesAboveBlock(path string, content []byte) (found []Override) {
	block := BlockEntries(content)
	if len(block) == 0 {
		return nil
	}
	above := content[:parseSections(content, nil).ours[0].start]
	if !containsAnyName(above, block) {
		return nil
	}
	names := lowercaseNameSet(block)
	for i, line := range splitLines(above) {
		e, _ := parseLine(string(line)) // one that resolvers skip has no names
		for _, name := range e.Names {
			if names[foldCase(name)] {
				inBlock := slices.ContainsFunc(block, func(b Entry) bool { return b.Addr == e.Addr && b.hasName(name) })
				found = append(found, Override{Path: path, Line: i + 1, Name: foldCase(name), Addr: e.Addr, InBlock: inBlock})
			}
		}
	}
	return found
}
