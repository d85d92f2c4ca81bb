package plaintext

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf16"
)

// utf16Of writes text as Windows does, low byte first, or high byte first.
func utf16Of(text string, high bool) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(text)) {
		pair := []byte{byte(u), byte(u >> 8)}
		if high {
			pair[0], pair[1] = pair[1], pair[0]
		}
		b.Write(pair)
	}
	return b.String()
}

func TestTextIsTheSameInEachEncoding(t *testing.T) {
	const text = "name: atlas\r\nnote: Grüße 🙂\n"
	for name, data := range map[string]string{
		"UTF-8":                     text,
		"UTF-8 with a mark":         Mark + text,
		"UTF-16 of Windows":         utf16Of(Mark+text, false),
		"UTF-16, high byte first":   utf16Of(Mark+text, true),
		"UTF-16 without a mark":     utf16Of(text, false),
		"the same, high byte first": utf16Of(text, true),
	} {
		got, err := Decode([]byte(data))
		if err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestInvalidTextErrorNamesTheLine(t *testing.T) {
	for data, want := range map[string]string{
		"a: b\nname: Gr\xfc\xdfe\n":     "line 2 has characters that are not in UTF-8; save the file as UTF-8",
		utf16Of(Mark+"ab", false) + "c": "is truncated in the middle of a UTF-16 character; copy it again, or save it as UTF-8",
		"\xff\xfe\x00\x00a\x00\x00\x00": "is in UTF-32; save it as UTF-8",
	} {
		if got, err := Decode([]byte(data)); err == nil || err.Error() != want {
			t.Errorf("%q: got %q, %v; want the error %q", data, got, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00"))
	f.Add([]byte("{}\n[\"\\/\"]"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := Decode(data); err == nil && strings.ToValidUTF8(string(got), "") != string(got) {
			t.Errorf("%q became %q, which is not UTF-8", data, got)
		}
		if got := AsYAML(data); bytes.Count(got, []byte("\n")) != bytes.Count(data, []byte("\n")) {
			t.Errorf("%q became %q, which has other lines", data, got)
		}
	})
}

func TestLineEndingsAreNormalized(t *testing.T) {
	for data, want := range map[string]string{"a\rb\r": "a\nb\n", "a\r\nb\r\n": "a\r\nb\r\n", "a\rb\n": "a\rb\n"} {
		if got, err := Decode([]byte(data)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", data, got, err, want)
		}
	}
}

func TestFilesThatWereJoinedLoseEveryMark(t *testing.T) {
	if got, err := Decode([]byte(Mark + "a: b\r\n" + Mark + "---\r\nc: d\r\n")); err != nil || string(got) != "a: b\r\n---\r\nc: d\r\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestJSONBecomesYAMLOnTheSameLines(t *testing.T) {
	for text, want := range map[string]string{
		`{"a": "b\/c \\/ \ud83d\ude00 \u00e9"}`: `{"a": "b/c \\/ 😀 \u00e9"}`,
		"\n{\"a\": 1}\n{\"b\":\n2}\n":           "\n[{\"a\": 1},\n{\"b\":\n2},]\n",
		"{}\n[\n]\n[{},\n{}]":                   "[{},\n\n\n{},\n{},]",
		"a: b\\/c\n---\r\n{}{}\n":               "a: b\\/c\n---\r\n[{},{},]\n",
		"{a: b}\n{c: d}\n":                      "{a: b}\n{c: d}\n",
		"{} 1":                                  "{} 1",
	} {
		if got := AsYAML([]byte(text)); string(got) != want {
			t.Errorf("%q: got %q; want %q", text, got, want)
		}
	}
}
