package page

import (
	"slices"
	"testing"

	"consort/coordinator/api/request"
)

func editOf(shown, sent string) *Edit {
	return NewEdit(&request.Form{Values: map[string][]string{"was.f": {shown}, "f": {sent}}})
}

func TestEditText(t *testing.T) {
	for _, c := range []struct {
		shown, sent, current, want string
		isChanged, isConflict      bool
	}{
		{"a", "b", "a", "b", true, false},
		{"a", "a", "c", "c", false, false},
		{"a", "c", "c", "c", false, false},
		{"a", "b", "c", "b", true, true},
		{"a\r\nb", " a\r\nb\r\n", "c", "c", false, false},
		{"a", "", "a", "", true, false},
	} {
		e := editOf(c.shown, c.sent)
		if got, isChanged := e.Text("f", c.current); got != c.want || isChanged != c.isChanged || (e.Err() != nil) != c.isConflict {
			t.Errorf("got %q, %v, %v; want %+v", got, isChanged, e.Err(), c)
		}
	}
}

func TestEditWords(t *testing.T) {
	got, _ := editOf("kept, mine, theirs", "kept theirs new").Words("f", []string{"kept", "mine", "added"})
	if want := []string{"kept", "added", "new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
