package samedata

import (
	"archive/tar"
	"archive/zip"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

func compareTexts(t *testing.T, o Options, a, b string) Result {
	t.Helper()
	got, err := o.Compare(t.Context(), strings.NewReader(a), strings.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// The lines are invented. Each @ is a digit that changes.
func TestTimesInTextsAreData(t *testing.T) {
	for _, text := range []string{
		"2026-01-0@ 10:00:00,12@ - fit.model - INFO - chi2 = 1.5\n",
		"Jan  @ 10:00:00 node fit[7]: step 1\n",
		"[10:00:0@] starting\n",
		"# created 2026-01-0@T10:00:00Z\n1\n",
		"2026-01-0@T10:00:00,Vega,clear\n",
		"10:00:01.0000@ +20:00:00\n",
		`<VOTABLE><RESOURCE><PARAM name="date" value="2019-03-0@"/></RESOURCE></VOTABLE>`,
	} {
		got := compareTexts(t, Options{Tolerance: 1e-3}, strings.ReplaceAll(text, "@", "1"), strings.ReplaceAll(text, "@", "2"))
		if got.Verdict != Different {
			t.Errorf("%q: got %v, want different", text, got)
		}
	}
}

func TestTolerance(t *testing.T) {
	const within = "within tolerance"
	cell := func(text string) string {
		return `{"cells": [{"cell_type": "code", "outputs": [{"text": ["` + text + `"]}]}]}`
	}
	for _, c := range [][3]string{
		{`{"a":1.5,"b":[2]}`, `{"a":1.5000001,"b":[2.0000001]}`, within},
		{"      1.5 nan 0.0", "1.5000001 -nan -0.0", within},
		{"1.2345678D+10", "1.2345679D+10", within},
		{"2460000.5", "2460000.500000001", within},
		{cell("1.5"), cell("1.5000001"), within},
		{cell("<A at 0x7f3a5c1b2e50>"), cell("<A at 0x7f3a5c1b2e58>"), "different: cell 1"},
		{"1.5\n1.5", "1.5000001\n1.6", "different"},
		{"1.5 a", "1.5000001 b", "different"},
		{"1.5\n", "1.5000001\n2\n", "different"},
		{"0.0", "1e-300", "different"},
		{"1.5", "nan", "does not apply to NaN and infinity"},
		{"inf", "-inf", "does not apply to NaN and infinity"},
		{"20260101", "20260102", "does not apply to whole numbers"},
		{"5853498713190525697.0", "5853498713190525698.0", "does not apply to whole numbers"},
		{"158534987131905256970", "158534987131905256971", "does not apply to whole numbers"},
		{"2460000.5", "2460001.5", "does not apply to Julian dates"},
		{"%!PS\n1.5", "%!PS\n1.5000001", "does not apply to pictures"},
		{`<svg id="star5853498713"/>`, `<svg id="star5853498714"/>`, "does not apply to pictures"},
	} {
		if got := compareTexts(t, Options{Tolerance: 1e-6}, c[0], c[1]); !strings.Contains(got.String(), c[2]) {
			t.Errorf("%q and %q: got %v, want %s", c[0], c[1], got, c[2])
		}
	}
}

// zipped and tarred take members as "name=content".
func zipped(day int64, members ...string) string {
	var out strings.Builder
	w := zip.NewWriter(&out)
	for _, m := range members {
		name, content, _ := strings.Cut(m, "=")
		f, _ := w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Unix(day*86400, 0)})
		_, _ = io.WriteString(f, content)
	}
	_ = w.Close()
	return out.String()
}

func tarred(day int64, members ...string) string {
	var out strings.Builder
	w := tar.NewWriter(&out)
	for _, m := range members {
		name, content, _ := strings.Cut(m, "=")
		_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content)), ModTime: time.Unix(day*86400, 0)})
		_, _ = io.WriteString(w, content)
	}
	_ = w.Close()
	return out.String()
}

func TestArchives(t *testing.T) {
	for kind, pack := range map[string]func(int64, ...string) string{"zip": zipped, "tar": tarred} {
		nested := func(day int64, depth int) (file string) {
			for range depth {
				file = pack(day, "a="+file)
			}
			return file
		}
		for i, c := range [][3]string{
			{pack(1, "a=1", "b=2"), pack(2, "b=2", "a=1"), "identical data"},
			{pack(1, "a=1", "b=2"), pack(2, "a=1", "b=3"), "different: b: "},
			{pack(1, "a=1"), pack(2, "a=1", "b="), "only one archive has the file b"},
			{pack(1, "a=1", "a=2"), pack(2, "a=2", "a=1"), "different: a: "},
			{pack(1, "a=1") + "1", pack(1, "a=1") + "2", "only the bytes"},
			{nested(1, maxDepth), nested(2, maxDepth), "identical data"},
			{nested(1, maxDepth+1), nested(2, maxDepth+1), "nested too deeply"},
		} {
			if got := compareTexts(t, Options{}, c[0], c[1]); !strings.Contains(got.String(), c[2]) {
				t.Errorf("%s, case %d: got %v, want %s", kind, i, got, c[2])
			}
		}

		large := "a=" + strings.Repeat("\x00", 200_000)
		for limit, c := range map[string]*comparer{
			"bytes":   {allowance: 1000},
			"disk":    {allowance: freeBytes, temporary: maxTemporary - 100},
			"members": {allowance: freeBytes, members: maxMembers},
		} {
			c.ctx = t.Context()
			got, err := c.compare(strings.NewReader(pack(1, large)), strings.NewReader(pack(2, large)))
			if err != nil || !strings.Contains(got.Reason, "too large") {
				t.Errorf("%s at the limit of %s: got %v, %v; want too large", kind, limit, got, err)
			}
		}
	}
}

func TestHDF5WithoutTools(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	const want = "different: only the bytes were compared"
	if got := compareTexts(t, Options{}, hdf5Start+"1", hdf5Start+"2"); !strings.HasPrefix(got.String(), want) {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestRealPrograms(t *testing.T) {
	python := testenv.Python(t)
	testenv.Need(t, "h5dump")
	write := exec.CommandContext(t.Context(), python, testenv.DependOn(testenv.RepositoryPath("cmd/consort/cli/samedata/testdata/write.py")))
	write.Dir = t.TempDir()
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("write.py: %v\n%s", err, out)
	}
	read := func(folder, name string) string {
		content, err := os.ReadFile(filepath.Join(write.Dir, folder, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}

	for _, c := range []struct {
		files, folder string
		tolerance     float64
		want          string
	}{
		{"[tf].*", "repeated", 0, "identical"},
		{"[tf].*", "changed", 1e-9, "different"},
		{"t.*", "changed", 0, "0.5 (0.25, now 0.75)"},
		{"t.*", "rounded", 0, "different"},
		{"t.*", "rounded", 1e-9, "within tolerance"},
		{"t.*", "star", 1e-9, "the tolerance does not apply to whole numbers"},
		{"virtual.h5", "repeated", 0, "refers to other files"},
		{"storage.h5", "repeated", 0, "refers to other files"},
		{"link.h5", "repeated", 0, "refers to other files"},
		{"plugin.h5", "changed", 0, "without plugins"},
		{"long.h5", "changed", 0, "long doubles"},
		{"name.h5", "rounded", 0.9, "different"},
		{"text.h5", "changed", 0.9, "different"},
		{"shape.h5", "changed", 0.9, "different"},
		{"nan.h5", "changed", 0.9, "different"},
		{"twice.npz", "changed", 0, "different"},
	} {
		paths, _ := filepath.Glob(filepath.Join(write.Dir, "first", c.files))
		if paths == nil {
			t.Errorf("write.py has not written %s", c.files)
		}
		for _, p := range paths {
			name := filepath.Base(p)
			got := compareTexts(t, Options{Tolerance: c.tolerance}, read("first", name), read(c.folder, name))
			if !strings.Contains(got.Verdict.String(), c.want) && !strings.Contains(got.Reason+got.Largest.String(), c.want) {
				t.Errorf("%s/%s with tolerance %g: got %v, %v; want %s", c.folder, name, c.tolerance, got, got.Largest, c.want)
			}
		}
	}
}
