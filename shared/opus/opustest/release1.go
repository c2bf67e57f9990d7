package opustest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// AddJobWithList adds a job as OPUS 1.0.1 stores it, with the files of one input as a list of ids. A file without a Name
// is that of an earlier job, and the others are uploads.
func (in *Installation) AddJobWithList(j Job) {
	files := j.Inputs
	j.Inputs = nil
	in.AddJob(j)

	var ids, names []string
	for _, f := range files {
		if f.Name != "" {
			in.addEntity(f, "uploads/"+j.ID, j, "", "")
		}
		in.Exec("REPLACE INTO used VALUES (?, ?, ?)", f.Entity, j.ID, f.Role)
		ids, names = append(ids, f.Entity), append(names, f.Entity+"_"+f.Name)
	}
	if len(files) == 0 {
		return
	}
	in.Exec("REPLACE INTO job_parameters VALUES (?, ?, ?, '1', NULL)", j.ID, files[0].Role, strings.Join(ids, " "))
	if j.Phase != "PENDING" {
		in.Write("jobdata/"+j.ID+"/parameters.sh", fmt.Sprintf("# Parameters\n%s=%q\n", files[0].Role, strings.Join(names, " ")))
	}
}

// Archive archives a job as OPUS 1.0 does: its results and uploads are deleted, and all else stays.
func (in *Installation) Archive(id string) {
	in.Exec("UPDATE jobs SET error = 'Job archived (phase was ' || phase || ')', phase = 'ARCHIVED' WHERE jobid = ?", id)
	for _, folder := range []string{"results", "uploads"} {
		if in.err == nil {
			in.err = os.RemoveAll(filepath.Join(in.Folder, folder, id))
		}
	}
}

// The codes of NewListSample. Stack prints the names and the lines of its frames.
var (
	Frame = Code{Name: "frame", Results: []string{"frame=frame.txt", "tiles=*.tile"}, Script: "echo new > $frame\n"}
	Stack = Code{Name: "stack", Lists: []string{"frames="}, Results: []string{"stack=stack.txt"},
		Script: "for f in $frames; do echo $f $(cat $f); done > $stack\n"}
)

// NewListSample writes an invented installation of OPUS 1.0.1 into a folder. The labels of its jobs say what they show.
func NewListSample(t testing.TB, dir, baseURL string) *Sample {
	t.Helper()
	frame := func(entity, text string) []File {
		tile := File{Entity: entity + "t", Role: "tiles", Name: "1.tile", Text: "tile of " + text, Pattern: true}
		return []File{{Entity: entity, Role: "frame", Name: "frame.txt", Text: text}, tile}
	}
	stack := func(entity string) []File {
		return []File{{Entity: entity, Role: "stack", Name: "stack.txt", Text: entity}}
	}
	upload := func(entity, name string) File { return File{Entity: entity, Role: "frames", Name: name, Text: name} }
	earlier := func(entity string) File { return File{Entity: entity, Role: "frames"} }

	s := &Sample{Folder: filepath.Join(dir, "var"), Settings: filepath.Join(dir, "settings.env"), Jobs: []Job{
		{Label: "east", Code: Frame, Results: frame("f00001", "east")},
		{Label: "west", Code: Frame, Results: frame("f00002", "west")},
		{Label: "two-uploads", Inputs: []File{upload("a00001", "b.txt"), upload("a00002", "a.txt")}, Results: stack("c00001")},
		{Label: "two-ids", Inputs: []File{earlier("f00002"), earlier("f00001")}, Results: stack("c00002")},
		{Label: "archived", Code: Frame, Results: frame("f00003", "old")},
		{Label: "archived-too", Inputs: []File{earlier("f00003t"), upload("a00003", "c.txt")}, Results: stack("c00003")},
		{Label: "after-archived", Inputs: []File{earlier("c00003"), earlier("f00001")}, Results: stack("c00004")},
		{Label: "not-started", Phase: "PENDING", Inputs: []File{upload("a00004", "d.txt"), earlier("f00001")}},
		{Label: "lacks-a-file", Phase: "PENDING", Inputs: []File{earlier("f00003"), earlier("f00001")}},
	}}
	in := Open(s.Folder)
	in.AddCode(Frame.Name, Frame)
	in.AddCode(Stack.Name, Stack)
	in.AddUser(Ann, "all")
	in.AddUser(Ben, "all")
	for i := range s.Jobs {
		j := &s.Jobs[i]
		j.ID, j.Owner, j.Created = fmt.Sprint("b0000", i+1), Ann, time.Date(2026, 12, 18, 12, i, 0, 0, time.UTC)
		if j.Phase == "" {
			j.Phase = "COMPLETED"
		}
		if j.Code.Name == "" {
			j.Code = Stack
		}
		in.AddJobWithList(*j)
		if strings.HasPrefix(j.Label, "archived") {
			in.Archive(j.ID)
		}
	}
	if err := in.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(s.Settings, []byte("OPUS_BASE_URL="+baseURL+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}
