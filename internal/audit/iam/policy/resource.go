package policy

import "strings"

// interpretation is one way to read AWS's documentation of wildcards in Resource. It says that wildcards apply within
// the segments of an ARN, the parts between colons, and that "if the * wildcard is the last character of a resource ARN
// segment, it can expand to match beyond the colon boundaries".
type interpretation uint8

const (
	// documented: a * that ends a segment may take colons, other wildcards do not.
	documented interpretation = iota
	// withinSegment: no wildcard leaves its segment; the sixth segment, the resource itself, includes all its colons.
	withinSegment
	// simulated: every wildcard may take colons, as in AWS's policy simulator, which does not complete short ARNs either.
	simulated
)

// interpretationDifference describes how an interpretation differs from the documented one.
var interpretationDifference = map[interpretation]string{
	withinSegment: "whether a * that ends a segment of an ARN also matches the colon",
	simulated:     "whether a wildcard within a segment of an ARN also matches a colon",
}

// hasAmbiguousResource reports whether the interpretations differ on a resource of the policies: on an ARN with
// wildcards other than one at the very end, or with too few segments.
func hasAmbiguousResource(policies []Policy) bool {
	for _, p := range policies {
		for _, s := range p.Statements {
			for _, r := range s.Resource.Patterns {
				first := strings.IndexAny(r, "*?")
				if strings.HasPrefix(r, "arn:") && (first >= 0 && first != len(r)-1 || r[len(r)-1] == '?' || strings.Count(r, ":") < 5) {
					return true
				}
			}
		}
	}
	return false
}

// compileResource compiles a pattern of a Resource element.
func (d dialect) compileResource(text string, r interpretation) glob {
	if r == simulated || !strings.HasPrefix(text, "arn:") {
		return d.compile(text)
	}
	// AWS adds a wildcard for each missing field (IAM user guide, "Identify AWS resources with ARNs").
	g := d.compile(text)
	colons := 0
	for _, t := range g.tokens {
		if t == (token{kind: char, r: ':'}) {
			colons++
		}
	}
	for ; colons < 5; colons++ {
		g.appendToken(token{kind: char, r: ':'})
		g.appendToken(token{kind: many})
	}
	tokens := g.tokens
	g.tokens, colons = nil, 0
	for i, t := range tokens {
		last := i+1 == len(tokens) || tokens[i+1] == token{kind: char, r: ':'}
		stays := r == documented && !last || r == withinSegment && colons < 5
		switch {
		case t == token{kind: char, r: ':'}:
			colons++
		case t.kind == many && stays:
			t.kind = manySeg
		case t.kind == one && (r == documented || colons < 5):
			t.kind = oneSeg
		}
		g.appendToken(t)
	}
	return g
}
