package plaintext

import (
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
		"UTF-8":                   text,
		"UTF-8 with a mark":       Mark + text,
		"UTF-16 of Windows":       utf16Of(Mark+text, false),
		"UTF-16, high byte first": utf16Of(Mark+text, true),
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
		utf16Of("a: b\n", false):        "line 1 has characters that are not in UTF-8; save the file as UTF-8", // without a mark
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1 has characters that are not in UTF-8; save the file as UTF-8", // UTF-32
	} {
		if got, err := Decode([]byte(data)); err == nil || err.Error() != want {
			t.Errorf("%q: got %q, %v; want the error %q", data, got, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := Decode(data); err == nil && strings.ToValidUTF8(string(got), "") != string(got) {
			t.Errorf("%q became %q, which is not UTF-8", data, got)
		}
	})
}

func TestLineEndingsAreNormalized(t *testing.T) {
	for data, want := range map[string]string{"a\rb\r": "a\nb\n", "a\r\nb\r\n": "a\r\nb\r\n", "a\rb\n": "a\nb\n"} {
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
