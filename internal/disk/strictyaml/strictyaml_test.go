package strictyaml

import (
	"fmt"
	"testing"
)

func TestDecode(t *testing.T) {
	type rack struct {
		Name     string `yaml:"name"`
		Machines []struct {
			Port int `yaml:"port"`
		} `yaml:"machines"`
	}
	for text, want := range map[string]string{
		"name: a\nmachines: [{port: 1}]\n---\n": "{a [{1}]}",

		"# later":                        "empty",
		"- a":                            "line 1: a list is not a rack; write lines of FIELD: VALUE, with name, machines",
		"name: a\nname: b":               `line 2: field "name" appears twice, first on line 1; remove one`,
		"name: a\n---\nname: b":          "line 3: a second document; a rack must be a single document, so remove the --- and what follows it",
		"Name: a\nmachines: [{port: x}]": "line 1: unknown field \"Name\"; write name\nline 2: machines[0].port: \"x\" is not a whole number",
	} {
		r, err := Decode[rack]([]byte(text), "a rack")
		got := fmt.Sprint(r)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
