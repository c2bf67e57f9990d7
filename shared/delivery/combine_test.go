package delivery

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"consort/shared/siteapi"
)

// newTask reads files as PATH=CONTENT if they are written, PATH~CONTENT if they are passed on, and PATH?CONTENT if an
// older agent has sent them.
func newTask(name, received, files string) Task {
	task := Task{Job: name, Received: storesOf(received)}
	for text := range strings.FieldsSeq(files) {
		i := strings.IndexAny(text, "=~?")
		change := map[byte]siteapi.Change{'=': siteapi.Written, '~': siteapi.PassedOn}[text[i]]
		task.Files = append(task.Files, &File{Path: text[:i], SHA256: text[i+1:], Size: int64(len(text[i+1:])), Change: change, Source: name})
	}
	return task
}

func storesOf(files string) Stores {
	if files == "" {
		return nil
	}
	sums := map[string]string{}
	for text := range strings.FieldsSeq(files) {
		p, content, _ := strings.Cut(text, "=")
		sums[p] = content
	}
	return Stores{"z": sums}
}

func TestCombine(t *testing.T) {
	const store = "z/.zarray=m z/0=old z/1=old"
	for _, c := range []struct {
		name, received, first, second, newest string
		want, displaced                       string
		conflicts                             map[Conflict][]string
	}{
		{name: "own files", first: "a=1 same=1", second: "b=2 same=1", want: "a=1 b=2 same=1"},
		{
			name: "one file", first: "../a=1", second: "../a=2",
			want: "../a=2", displaced: "../a.first=1", conflicts: map[Conflict][]string{Contested: {"../a"}},
		},
		{
			name: "one table", first: "t/table.dat~1 t/table.info~1 t/f0=a", second: "t/table.dat~1 t/table.info~1 t/f1=b",
			want: "t/f1=b t/table.dat=1 t/table.info=1", displaced: "t.first/f0=a t.first/table.dat=1 t.first/table.info=1",
			conflicts: map[Conflict][]string{Contested: {"t"}},
		},
		{
			name: "one database", first: "c~1 c-wal=a", second: "c=2",
			want: "c=2", displaced: "c.first-wal=a c.first=1", conflicts: map[Conflict][]string{Contested: {"c"}},
		},
		{
			name: "readers", first: "c=2 t/table.dat=2 t/table.info~1", second: "c-shm=r c-wal= t/table.lock=r",
			want: "c=2 t/table.dat=2 t/table.info=1",
		},
		{
			name: "own chunks", received: store, first: "z/.zarray~m z/0=a z/1~old", second: "z/.zarray~m z/0~old z/2=b",
			want: "z/.zarray=m z/0=a z/2=b",
		},
		{
			name: "old content again", received: store, first: "z/.zarray~m z/0=a z/1~old", second: "z/.zarray~m z/0=old z/1~old",
			want: store, displaced: ".consort-replaced/first-own/z/0=a", conflicts: map[Conflict][]string{Contested: {"z/0"}},
		},
		{
			name: "older agent", received: store, first: "z/.zarray?m z/0?a z/1?old", second: "z/.zarray?m z/0?old z/1?old z/2?b",
			want: "z/.zarray=m z/0=a z/1=old z/2=b", conflicts: map[Conflict][]string{Doubt: {"z/0"}},
		},
		{
			name: "written and removed", received: store, first: "z/.zarray~m z/0=a z/1~old", second: "z/.zarray~m z/1~old",
			want: "z/.zarray=m z/0=a z/1=old", conflicts: map[Conflict][]string{Contested: {"z/0"}},
		},
		{
			name: "other metadata", received: store, first: "z/.zarray=n z/0=a z/1~old", second: "z/.zarray~m z/0~old z/1=b",
			want: "z/.zarray=n z/0=a z/1=b", conflicts: map[Conflict][]string{Layout: {"z/.zarray"}},
		},
		{
			name: "store of another job", first: "z/.zarray~m z/0=a z/1~old", second: "z/.zarray~m z/0~old z/1=b",
			want: "z/.zarray=m z/0=a z/1=b",
		},
		{
			name: "removed in the store of another job", first: "z/.zarray~m z/1~old", second: "z/.zarray~m z/0~old z/1=b",
			want: "z/.zarray=m z/1=b",
		},
		{
			name: "submitted with other chunks", received: store, newest: "z/.zarray=m z/0=new z/1=new",
			first: "z/.zarray~m z/0=a z/1~old", want: "z/.zarray=m z/0=a z/1=new", conflicts: map[Conflict][]string{Contested: {"z/0"}},
		},
		{
			name: "removed and submitted again", received: store, newest: "z/.zarray=m z/0=new z/1=old", first: "z/.zarray~m z/1~old",
			want: "z/.zarray=m z/1=old", conflicts: map[Conflict][]string{Contested: {"z/0"}},
		},
		{
			name: "metadata submitted again", received: "z/.zarray=m", newest: "z/.zarray=m z/.zattrs=mine",
			first: "z/.zarray~m z/.zattrs=a", want: "z/.zarray=m z/.zattrs=mine",
			displaced: ".consort-replaced/first-own/z/.zattrs=a", conflicts: map[Conflict][]string{Contested: {"z/.zattrs"}},
		},
		{
			name: "submitted again", received: store, newest: "z/.zarray=m z/0=a z/1=mine z/2=failed",
			first: "z/.zarray~m z/0=a z/1~old", want: "z/.zarray=m z/0=a z/1=mine z/2=failed",
		},
	} {
		show := func(files []*File) string {
			var all []string
			for _, f := range files {
				all = append(all, f.Path+"="+f.SHA256)
			}
			slices.Sort(all)
			return strings.Join(all, " ")
		}
		tasks := []Task{newTask("first", c.received, c.first), newTask("second", c.received, c.second)}
		got := Combine(tasks, storesOf(cmp.Or(c.newest, c.received)))
		if show(got.Files) != c.want || show(got.Displaced) != c.displaced || !maps.EqualFunc(got.Conflicts, c.conflicts, slices.Equal) {
			t.Errorf("%s: got %q, %q displaced and the conflicts %v; want %q, %q and %v",
				c.name, show(got.Files), show(got.Displaced), got.Conflicts, c.want, c.displaced, c.conflicts)
		}
	}
}
