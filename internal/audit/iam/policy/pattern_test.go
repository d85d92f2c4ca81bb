package policy

import (
	"testing"

	"pgregory.net/rapid"
)

// Checks both matching algorithms, backtracking and sets of positions, against plain recursion.
func TestMatchingAgreesWithPlainRecursion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`[ab:*?]{0,8}`).Draw(t, "pattern")
		text := rapid.StringMatching(`[ab:]{0,10}`).Draw(t, "text")
		g := dialect{wild: true}.compile(pattern)
		want := naiveGlob(pattern, text)
		if got := g.match(text); got != want {
			t.Errorf("match = %t; want %t", got, want)
		}
		if got := g.matchSets(text); got != want {
			t.Errorf("matchSets = %t; want %t", got, want)
		}
	})
}

// TestResourcesMatchAsDocumented checks wildcards in ARNs against plain recursion.
func TestResourcesMatchAsDocumented(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := "arn:" + rapid.StringMatching(`[ab:*?]{0,9}`).Draw(t, "pattern")
		text := "arn:" + rapid.StringMatching(`[ab:]{0,10}`).Draw(t, "text")
		want := naiveARN(pattern, text)
		if got := (dialect{wild: true}).compileResource(pattern, documented).match(text); got != want {
			t.Errorf("match = %t; want %t", got, want)
		}
	})
	// The examples of the IAM user guide, "JSON policy elements: Resource" and "Identify AWS resources with ARNs".
	for _, tt := range []struct {
		pattern, text string
		want          bool
	}{
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket/1/test/object.jpg", true},
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket/1/2/3/test/4/object.jpg", true},
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket//test/", true},
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket/1-test/object.jpg", false},
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket/test/object.jpg", false},
		{"arn:aws:s3:::amzn-s3-demo-bucket/*/test/*", "arn:aws:s3:::amzn-s3-demo-bucket/1/2/test.jpg", false},
		{"arn:aws:iam::111122223333:user/*", "arn:aws:iam::111122223333:user/division_abc/subdivision_xyz/JaneDoe", true},
		{"arn:aws:iam::111122223333:user/division_abc*", "arn:aws:iam::111122223333:user/John", false},
		{"arn:aws:sqs", "arn:aws:sqs:eu-west-1:111122223333:queue", true},
		{"arn:aws:sqs", "arn:aws:sns:eu-west-1:111122223333:queue", false},
		{"arn:aws:ec2:*:*:vol*x", "arn:aws:ec2:eu-west-1:1:volume:x", false}, // not the last of its segment
		{"arn:aws:ec2:*:volume/x", "arn:aws:ec2:eu-west-1:volume/x:any", true},
	} {
		if got := (dialect{wild: true}).compileResource(tt.pattern, documented).match(tt.text); got != tt.want || naiveARN(tt.pattern, tt.text) != tt.want {
			t.Errorf("%s matches %s: %t; want %t", tt.pattern, tt.text, got, tt.want)
		}
	}
}

func TestAPatternThatContainsAnotherMatchesWhatItMatches(t *testing.T) {
	var contained int
	rapid.Check(t, func(t *rapid.T) {
		for range 50 { // few pairs contain one another
			wide := rapid.StringMatching(`[ab*?]{0,6}`).Draw(t, "wide")
			inner := rapid.StringMatching(`[ab*?]{0,6}`).Draw(t, "narrow")
			text := rapid.StringMatching(`[abz]{0,8}`).Draw(t, "text")
			w, n := dialect{wild: true}.compile(wide), dialect{wild: true}.compile(inner)
			if !w.contains(n) {
				continue
			}
			contained++
			if naiveGlob(inner, text) && !naiveGlob(wide, text) {
				t.Errorf("%q contains %q, but does not match %q", wide, inner, text)
			}
		}
	})
	if contained == 0 {
		t.Error("no pattern contained another; the test shows nothing")
	}
}

func TestContainsKnowsLetterCaseAndVariables(t *testing.T) {
	folded, exact := dialect{fold: true}, dialect{wild: true, variables: true}
	tests := []struct {
		name        string
		wide, inner glob
		want        bool
	}{
		{"either case contains one", folded.compile("aB"), exact.compile("AB"), true},
		{"one case does not contain either", exact.compile("ab"), folded.compile("ab"), false},
		{"any text contains a variable", exact.compile("a*"), exact.compile("a${aws:username}"), true},
		{"any character does not", exact.compile("a?"), exact.compile("a${aws:username}"), false},
		{"a variable contains itself", exact.compile("a${k}*"), exact.compile("a${k}*"), true},
		{"a variable contains no other", exact.compile("a${k}"), exact.compile("a${l}"), false},
		{"a variable is not the same text in the old language", exact.compile("a${k}"), dialect{wild: true}.compile("a${k}"), false},
	}
	for _, tt := range tests {
		if got := tt.wide.contains(tt.inner); got != tt.want {
			t.Errorf("%s: contains = %t; want %t", tt.name, got, tt.want)
		}
	}
}
