package installation

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/shared/opus/opustest"
	"consort/shared/testenv"
)

const dumpSample = `--
-- PostgreSQL database dump
--
COPY public.jobs (jobid, jobname, phase, error, creation_time, owner) FROM stdin;
abc123	fit	ERROR	two\nlines\twith \\N, \303\251 and \x41	2024-07-01 12:00:00.5	ann
abc124	fit	PENDING	\N	2024-01-01 12:00:00	ann
\.
COPY public."user" (id) FROM stdin;
INSERT INTO is a row here
\.
COPY public.job_parameters (jobid, name, value, byref) FROM stdin;
abc123	text	file://in.txt	t
abc123	remark	file://in.txt	f
\.
COPY public.job_results (jobid, name) FROM stdin;
\.
-- PostgreSQL database dump complete
`

func open(t testing.TB, folder, database string) (*Installation, error) {
	in, err := Open(t.Context(), Config{Folder: folder, Database: database, Zone: time.FixedZone("", 7200),
		Settings: Settings{SQLiteFile: "job_database.db"}})
	if err == nil {
		t.Cleanup(in.Close)
	}
	return in, err
}

func write(t testing.TB, fill func(*opustest.Installation)) string {
	w := opustest.Open(t.TempDir())
	fill(w)
	if err := w.Commit(); err != nil {
		t.Fatal(err)
	}
	return w.Folder
}

func openDump(t testing.TB, text string) (*Installation, error) {
	folder := write(t, func(w *opustest.Installation) { w.Write("opus.sql", text) })
	return open(t, folder, filepath.Join(folder, "opus.sql"))
}

func jobsOf(t testing.TB, in *Installation, err error) (jobs []*Job) {
	t.Helper()
	if err == nil {
		err = in.EachJob(t.Context(), func(j *Job) error { jobs = append(jobs, j); return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return jobs
}

func TestDump(t *testing.T) {
	for _, text := range []string{dumpSample, "\ufeff" + strings.ReplaceAll(dumpSample, "\n", "\r\n")} {
		in, err := openDump(t, text)
		jobs := jobsOf(t, in, err)
		if len(jobs) != 2 || jobs[0].ID != "abc124" || jobs[0].Message != "" {
			t.Fatalf("jobs: %+v; want abc124 without a message, and abc123", jobs)
		}
		j, want := jobs[1], "two\nlines\twith \\N, é and A"
		if j.Message != want || j.Created.UTC().Format(time.TimeOnly) != "10:00:00" {
			t.Errorf("%q at %v; want %q at 10:00 UTC", j.Message, j.Created, want)
		}
		fields, err := in.Fields(t.Context(), j)
		if err != nil || len(fields) != 2 || fields[0].Files[0].Path != "uploads/abc123/in.txt" || fields[1].Files != nil {
			t.Errorf("fields: %+v, %v; want a file and a text", fields, err)
		}
	}
}

func TestWrongDatabases(t *testing.T) {
	before := func(mark string) string { return dumpSample[:strings.Index(dumpSample, mark)] }
	for text, want := range map[string]string{
		"":                                     "neither a SQLite database nor",
		"PGDMP\x01":                            "pg_restore",
		"\x1f\x8b\x08":                         "gunzip",
		"INSERT INTO jobs VALUES('a');":        "sqlite3 opus.db",
		before("COPY") + "INSERT INTO jobs":    "without --inserts",
		before("abc124"):                       "ends within the table jobs",
		before("COPY public.job_results"):      "not complete",
		before("abc124") + "abc124\tfit\n\\.":  "line 6 has 2 values",
		sqliteMark + strings.Repeat("x", 4096): "read the tables",
		strings.ReplaceAll(dumpSample, "public.jobs", "public.tasks"): "has no table jobs",
	} {
		if _, err := openDump(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v; want %q", text, err, want)
		}
	}
}

func FuzzDump(f *testing.F) {
	f.Add(dumpSample)
	f.Fuzz(func(t *testing.T, text string) {
		testenv.CheckAllocations(t, 8<<20+1000*len(text), func() {
			if in, err := openDump(t, text); err == nil {
				jobsOf(t, in, nil) // what opens can be read
			}
		})
	})
}

func TestJobComesAfterItsInputsWhenSummerTimeEnds(t *testing.T) {
	file := func(entity string) []opustest.File {
		return []opustest.File{{Entity: entity, Role: "r", Name: "f.txt"}}
	}
	in, err := open(t, write(t, func(w *opustest.Installation) {
		at := func(minute int) time.Time { return time.Date(2024, 10, 27, 2, minute, 0, 0, time.UTC) }
		w.AddJob(opustest.Job{ID: "maker", Created: at(50), Results: file("e1")})
		w.AddJob(opustest.Job{ID: "middle", Created: at(10), Inputs: file("e1"), Results: file("e2")})
		w.AddJob(opustest.Job{ID: "last", Created: at(20), Inputs: file("e2")})
	}), "")
	var got []string
	for _, j := range jobsOf(t, in, err) {
		got = append(got, j.ID)
	}
	if want := []string{"maker", "middle", "last"}; !slices.Equal(got, want) {
		t.Errorf("order: %v; want %v", got, want)
	}
}

func TestResultsThatShareAnEntityKeepTheirNames(t *testing.T) {
	in, err := open(t, write(t, func(w *opustest.Installation) {
		w.AddJob(opustest.Job{ID: "a1", Created: time.Now(), Results: []opustest.File{
			{Entity: "e1", Role: "log", Name: "log.txt"},
			{Entity: "e1", Role: "errors", Name: "errors.txt"},
			{Entity: "e1", Role: "parts", Name: "1.dat", Pattern: true},
		}})
	}), "")
	results, err := in.Results(t.Context(), jobsOf(t, in, err)[0])
	var got []string
	for _, r := range results {
		got = append(got, r.Name+" "+r.Path+" "+r.Entity.ID)
	}
	want := []string{"log results/a1/log.txt e1", "errors results/a1/errors.txt e1", "parts results/a1/1.dat e1"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func TestOnlyRegularFilesInTheFolderAreRead(t *testing.T) {
	folder := write(t, func(w *opustest.Installation) { w.Write("results/a1/real.txt", "x") })
	at := func(name string) string { return filepath.Join(folder, "results", name) }
	err := errors.Join(os.Symlink("real.txt", at("a1/link.txt")), os.Symlink("a1", at("a2")), syscall.Mkfifo(at("a1/pipe"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	in, err := open(t, folder, "")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"a1/link.txt": ErrLink, "a2/real.txt": ErrLink, "a1/pipe": ErrNoFile,
		"a1/../../db/job_database.db": ErrNoFile, "a1/none": fs.ErrNotExist} {
		if _, err := in.OpenFile("results/" + name); !errors.Is(err, want) {
			t.Errorf("%s: %v; want %v", name, err, want)
		}
	}

	if err := errors.Join(os.Rename(at(""), at("../moved")), os.Symlink("moved", at(""))); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, folder, ""); err == nil || !strings.Contains(err.Error(), "mount --bind") {
		t.Errorf("results is a link: %v; want advice instead of jobs without files", err)
	}
}

func TestSavedScriptBelongsToTheVOTableOfItsTime(t *testing.T) {
	in, err := open(t, write(t, func(w *opustest.Installation) {
		w.Write("jdl/votable/saved/fit_v2_v1_2024-01-01T10:00:00_vot.xml", "first")
		w.Write("jdl/scripts/saved/fit_v2_v2_2024-01-01T10:00:01.sh", "its script")
		w.Write("jdl/scripts/saved/fit_v2_v1_2023-05-01T10:00:00.sh", "an older script")
	}), "")
	if err != nil {
		t.Fatal(err)
	}
	all, err := in.Descriptions()
	if err != nil || len(all) != 1 || all[0].Code != "fit_v2" || string(all[0].Script) != "its script" {
		t.Errorf("%+v, %v; want fit_v2 with its script", all, err)
	}
}
