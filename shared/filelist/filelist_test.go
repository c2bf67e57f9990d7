package filelist

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"consort/shared/meter"
	"consort/shared/testenv"
)

// listOf returns a list in which the content of each file is its path.
func listOf(t *testing.T, paths ...string) List {
	t.Helper()
	var entries []Entry
	for _, p := range paths {
		e := Entry{Path: p}
		if !IsFolder(p) {
			e.SHA256, e.Size = Hash([]byte(p)), int64(len(p))
		}
		entries = append(entries, e)
	}
	list, err := New(entries)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestItemsAndRoots(t *testing.T) {
	for _, c := range []struct {
		paths        string
		items        int
		parent, root string
	}{
		{"a", 1, "", ""},
		{"out/a out/b", 2, "out/", "out/"},
		{"out/x.ms/ out/x.ms/t out/x.ms/e/", 1, "out/", "out/x.ms/"},
		{"out/x.ms/ out/x.ms/t out/x.ms.log", 2, "out/", "out/"},
		{"n/1/a n/12/a", 2, "n/", "n/"},
		{"empty/", 1, "", "empty/"},
	} {
		l := listOf(t, strings.Fields(c.paths)...)
		if len(l.Items()) != c.items || l.Parent() != c.parent || l.Root() != c.root {
			t.Errorf("%s: got %d items, parent %q and root %q, want %+v", c.paths, len(l.Items()), l.Parent(), l.Root(), c)
		}
		if again, err := Parse(string(l.Text())); err != nil || !bytes.Equal(again.Text(), l.Text()) {
			t.Errorf("%s: parsed as %v, %v, want the same list", c.paths, again, err)
		}
	}
}

func TestStoredNames(t *testing.T) {
	for name, want := range map[string]string{
		"J0437+4715 é.fits":                  "J0437+4715 é.fits",
		"\xe9toile.txt":                      "%E9toile.txt",
		"flux.txt\r":                         "flux.txt%0D",
		"Ã\u0089":                            "Ã%C2%89",
		"taken\n":                            "2-taken%0A",
		strings.Repeat("\xff", 99) + ".fits": strings.Repeat("%FF", 99)[:250] + ".fits",
	} {
		if got := StoredName(name, func(s string) bool { return s == "taken%0A" }); got != want || CheckPath(got) != nil {
			t.Errorf("%q is stored as %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]string{
		"a.csv": ".csv", "a.b.FITS.gz": ".FITS.gz", "a.gz": ".gz", ".hidden": "", "a": "", "a.$(x)": "", "v1. final": "",
	} {
		if got := Ending(name); got != want {
			t.Errorf("the ending of %q is %q, want %q", name, got, want)
		}
	}
}

type text struct{ *strings.Reader }

func (text) Close() error { return nil }

func readTar(archive io.Reader) (List, error) {
	return ReadTar(context.Background(), archive, "x", func(e *Entry, r io.Reader) error {
		content, err := io.ReadAll(r)
		e.SHA256 = Hash(content)
		return err
	}, func() error { return nil })
}

func TestTar(t *testing.T) {
	list := listOf(t, "x/", "x/.a", "x/é/"+strings.Repeat("long", 60), "x/é/empty/", "x/z")
	archive, err := NewTar(list, "x/", func(e Entry) (File, error) { return text{strings.NewReader(e.Path)}, nil })
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	whole, err := io.ReadAll(io.NewSectionReader(archive, 0, archive.Size()))
	if err = errors.Join(err, iotest.TestReader(io.NewSectionReader(archive, 0, archive.Size()), whole)); err != nil {
		t.Fatalf("read at other offsets: %v", err)
	}
	got, err := readTar(bytes.NewReader(whole))
	if diff := cmp.Diff(list, got); err != nil || diff != "" {
		t.Errorf("read again: %v (-want +got):\n%s", err, diff)
	}
	for size := 0; size < len(whole); size += tarBlock / 2 {
		if got, err := readTar(bytes.NewReader(whole[:size])); err == nil {
			t.Errorf("the first %d of %d bytes give %v, want an error", size, len(whole), got)
		}
	}
}

func TestTarsOfOthers(t *testing.T) {
	many := make([]tar.Header, MaxFiles+1)
	for i := range many {
		many[i].Name = fmt.Sprint(i)
	}
	for name, c := range map[string]struct {
		headers []tar.Header
		want    error
	}{
		"as tar writes it": {[]tar.Header{{Name: "./"}, {Name: "./d/"}, {Name: "./d/f"}}, nil},
		"above the folder": {[]tar.Header{{Name: "../f"}}, ErrBadPath},
		"absolute":         {[]tar.Header{{Name: "/f"}}, ErrBadPath},
		"twice":            {[]tar.Header{{Name: "f"}, {Name: "f"}}, ErrBadPath},
		"file and folder":  {[]tar.Header{{Name: "f"}, {Name: "f.x"}, {Name: "f/g"}}, ErrBadPath},
		"link":             {[]tar.Header{{Name: "f", Typeflag: tar.TypeSymlink, Linkname: "g"}}, ErrBadTar},
		"sparse":           {[]tar.Header{{Name: "f", Typeflag: tar.TypeGNUSparse, Format: tar.FormatGNU}}, ErrBadTar},
		"too many":         {many, ErrTooMany},
	} {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for _, h := range c.headers {
			if err := w.WriteHeader(&h); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		list, err := readTar(&b)
		if !errors.Is(err, c.want) || err == nil && len(list) != 2 {
			t.Errorf("%s: got %v, %v; want the error %v", name, list, err, c.want)
		}
	}
}

func TestLargeListIsHeldOnce(t *testing.T) {
	var paths []string
	for i := range 2000 {
		paths = append(paths, fmt.Sprint(strings.Repeat(strings.Repeat("a", 240)+"/", 4), i))
	}
	list := listOf(t, paths...)
	text := list.Text()
	testenv.CheckAllocations(t, len(text)/5, func() {
		if got, want := list.Hash(), Hash(text); got != want {
			t.Errorf("hash: got %s, want %s", got, want)
		}
	})

	queue := meter.NewQueue()
	ctx, counted := queue.Begin(t.Context(), func() bool { return false })
	defer counted.Close()
	testenv.CheckAllocations(t, len(text)*3/2, func() { // less than two copies, also with the race detector
		if again, err := Read(ctx, bytes.NewReader(text), int64(len(text))); err != nil || len(again) != len(list) {
			t.Errorf("got %d entries and %v, want %d", len(again), err, len(list))
		}
	})
	if _, err := Read(ctx, iotest.ErrReader(io.ErrClosedPipe), meter.MaxMemory); !meter.Stopped(err) {
		t.Errorf("a list without room: got %v, want a refusal before it is read", err)
	}
	if largest := Memory(MaxFiles * (2*(MaxPath+4) + 64)); largest > meter.MaxMemory {
		t.Errorf("the largest list counts as %d bytes, want at most %d", largest, meter.MaxMemory)
	}
}
