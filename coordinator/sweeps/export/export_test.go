package export_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// sweep is Alice's sweep "scan" of the definition fit.
type sweep struct {
	*coordtest.World
	jobs map[string]string // by the names of rows
}

// row is a row with what its code writes. Without values, it fails.
type row struct {
	name, guess, values string
	more                []coordtest.Output
}

func catalogue(text string) []coordtest.Output {
	return []coordtest.Output{{Output: "catalogue", Path: "catalogue.dat", Data: []byte(text)}}
}

func runSweep(t *testing.T, rows ...row) *sweep {
	t.Helper()
	s := &sweep{coordtest.NewWorld(t, coordtest.WithFit), map[string]string{}}
	lines, byName := &userapi.RowsTable{Columns: []string{"row", "guess"}}, map[string]row{}
	for _, r := range rows {
		lines.Rows, byName[r.name] = append(lines.Rows, userapi.TableLine{Cells: []string{r.name, r.guess}}), r
	}
	body, _ := json.Marshal(userapi.SubmitSweep{Name: "scan", Definition: "fit", Rows: lines})
	s.Want(http.StatusCreated, s.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/sweeps", Token: coordtest.Alice, Type: "application/json",
		Body: bytes.NewReader(body),
	}))

	for range rows {
		a := s.Site.TakeLease()
		var found userapi.SweepRows
		if err := json.Unmarshal(s.get(http.StatusOK, "rows?where=job="+a.Job).Body, &found); err != nil {
			t.Fatal(err)
		}
		r := byName[found.Rows[0].Name]
		s.jobs[r.name] = a.Job
		if a.Report("running"); r.values == "" {
			a.Fail("user", "no stars,\n\"none\"", siteapi.Facts{})
		} else {
			a.Commit(siteapi.Facts{}, append(r.more, coordtest.MainOutput(r.values))...)
		}
	}
	return s
}

func (s *sweep) get(status int, path string) *coordtest.Answer {
	s.T.Helper()
	return s.Want(status, s.GetAs(coordtest.Alice, "/api/v1/sweeps/scan/"+path))
}

func (s *sweep) wantNotes(a *coordtest.Answer, notes ...string) {
	s.T.Helper()
	got := a.Header.Values(userapi.NoteHeader)
	if s.WantWords(strings.Join(got, "\n"), notes...); len(got) != len(notes) {
		s.T.Errorf("got the notes %q, want %d", got, len(notes))
	}
}

func TestTable(t *testing.T) {
	t.Parallel()
	s := runSweep(t,
		row{name: "=a", guess: "-1.5", values: `{"period": 11.030000000000000001, "phase": 0.25, "class": "@x"}`},
		row{name: "b", guess: "2"},
		row{name: "-3", guess: "3", values: `{"phase": -1, "period": -Infinity, "class": "é;=1"}`})

	a := s.get(http.StatusOK, "table")
	var lines []string
	for line := range strings.Lines(strings.ReplaceAll(a.Text(), s.URL+"/rest/fit", "")) {
		for _, job := range s.jobs {
			if before, after, found := strings.Cut(line, ","+job+","); found {
				_, after, _ = strings.Cut(after, ",")
				line = before + ",JOB,SECONDS," + strings.ReplaceAll(after, job, "JOB")
			}
		}
		lines = append(lines, strings.TrimSpace(line))
	}
	want := []string{
		"row,guess,period,returned_phase,class,phase,reason,job,core_seconds,answer_url,catalogue_url,plots_url," +
			"guess_unit,period_unit",
		"'=a,-1.5,11.030000000000000001,0.25,'@x,COMPLETED,,JOB,SECONDS,/JOB/results/answer,,,d,d",
		`b,2,,,,ERROR,"no stars, ""none""",JOB,SECONDS,,,,d,d`,
		`-3,3,-Infinity,-1,"é;=1",COMPLETED,,JOB,SECONDS,/JOB/results/answer,,,d,d`,
	}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Errorf("the table (-want +got):\n%s", diff)
	}
	s.wantNotes(a, "phase to returned_phase", "text in columns row, class that begins with =")
	s.Want(http.StatusOK, s.GetAs(coordtest.Alice, "/rest/fit/"+s.jobs["=a"]+"/results/answer"))

	if got := s.get(http.StatusOK, "table?where=guess>0&where=phase=ERROR").Text(); strings.Count(got, "\n") != 2 {
		t.Errorf("got %q, want the header and row b", got)
	}
	for path, words := range map[string]string{
		"table?format=xls": "supported: csv", "table?where=x=1": "no column", "table?stack=x": "available: answer",
		"table?format=csv&format=vot": "format", "results?result=x": "available: answer",
	} {
		s.WantWords(s.get(http.StatusBadRequest, path).Text(), words)
	}
	for _, path := range []string{"table", "table?stack=answer", "results"} {
		s.Want(http.StatusNotFound, s.GetAs(coordtest.Bob, "/api/v1/sweeps/alice:scan/"+path))
	}
}

func TestValuesThatCannotBeRead(t *testing.T) {
	t.Parallel()
	s := runSweep(t, row{"a", "1", `{"n": 1}`, nil}, row{"b", "2", `{"n": `, nil}, row{"c", "3", `{`, nil})

	const note = "notes on the values of 2 completed rows, such as b: "
	s.wantNotes(s.get(http.StatusOK, "table"), note)
	s.WantWords(s.Want(http.StatusOK, s.GetAs(coordtest.Alice, "/api/v1/sweeps/scan")).Text(), note)
	if got := s.get(http.StatusOK, "table?where=reason!=").Text(); strings.Count(got, ",COMPLETED,") != 2 {
		t.Errorf("got %q, want rows b and c, each with a reason", got)
	}
}

// ecsv returns an invented table with one column of numbers.
func ecsv(name, unit, cells string) string {
	return "# %ECSV 1.0\n# ---\n# datatype:\n# - {name: " + name + ", unit: " + unit + ", datatype: float64}\n" + name +
		"\n" + cells + "\n"
}

func TestUnitsThatDifferBetweenRows(t *testing.T) {
	t.Parallel()
	s := runSweep(t,
		row{"a", "1", ecsv("size", "m", "1"), catalogue(ecsv("flux", "Jy", "1"))},
		row{"b", "2", ecsv("size", "km", "2"), catalogue(ecsv("flux", "mJy", "2"))})

	a := s.get(http.StatusOK, "table?format=ecsv")
	s.WantWords(a.Text(), `{name: "size", datatype: float64}`, `"size_unit"`, ` "m"`+"\n", ` "km"`+"\n")
	s.wantNotes(a, "different units in column size")
	s.WantWords(s.get(http.StatusBadRequest, "table?stack=catalogue").Text(), "row b", "flux", "mJy", "in row a")
}

func TestStack(t *testing.T) {
	t.Parallel()
	s := runSweep(t,
		row{"a", "1", "{}", catalogue("x,y,row\n1,2,7\n3,NA,8\n")},
		row{"b", "2", "{}", catalogue("# y x z\n0.5 -4 =z\n")},
		row{"c", "3", "{}", catalogue("x,y\n")},
		row{"d", "4", "{}", nil},
		row{"e", "5", "", nil},
		row{"f", "6", "{}", catalogue("x,y\n1,2\n3,4\n5\n")})

	a := s.get(http.StatusOK, "table?stack=catalogue&where=guess<6")
	if want := "row,x,y,row_2,z\na,1,2,7,\na,3,,8,\nb,-4,0.5,,'=z\n"; a.Text() != want {
		t.Errorf("got the stack\n%swant\n%s", a.Text(), want)
	}
	s.wantNotes(a, "not completed: row e", "no result catalogue: row d", "row c: the table has no lines",
		"only some tables have columns row (in 1 of 2), z (in 1 of 2)", "row to row_2", "apostrophe")
	s.WantWords(s.get(http.StatusBadRequest, "table?stack=catalogue").Text(), "row f", "line 4")
	s.WantWords(s.get(http.StatusNotFound, "table?stack=catalogue&where=row=e").Text(), "not completed: row e")
}

func TestStackOfCompressedFilesIsLimited(t *testing.T) {
	t.Parallel()
	packed := func(text string) []coordtest.Output {
		var file bytes.Buffer
		z := gzip.NewWriter(&file)
		if _, err := z.Write([]byte(text)); err != nil || z.Close() != nil {
			t.Fatal(err)
		}
		return catalogue(file.String())
	}
	s := runSweep(t,
		row{"wide", "1", "{}", catalogue(strings.Repeat("x,", 1000) + "x\n")},
		row{"long", "2", "{}", packed("a\n" + strings.Repeat("1\n", 100_000))},
		row{"padded", "3", "{}", packed("a\n" + strings.Repeat("b", 100_000) + strings.Repeat("\nc", 20_000))})

	const limit = http.StatusRequestEntityTooLarge
	s.WantWords(s.get(limit, "table?stack=catalogue&where=guess<3").Text(), "with row long", "64 MiB, and more than 100 times")
	s.WantWords(s.get(limit, "table?stack=catalogue&where=guess=3&format=fits").Text(), "column a", "100000 bytes")
	if got := strings.Count(s.get(http.StatusOK, "table?stack=catalogue&where=guess=3").Text(), "\n"); got != 20_002 {
		t.Errorf("as CSV: got %d lines, want 20002", got)
	}
}

func TestResults(t *testing.T) {
	t.Parallel()
	plot := coordtest.Output{Output: "plots", Path: "plots/1.svg", ContentType: "image/svg+xml", Data: []byte("<svg/>")}
	s := runSweep(t,
		row{"a", "1", `{"n": 1}`, []coordtest.Output{plot}}, row{"b", "2", `{"n": 2}`, nil}, row{"c", "3", "", nil})

	for query, want := range map[string]map[string]string{
		"": {"a/answer.txt": `{"n": 1}`, "a/plots/plots/1.svg": "<svg/>", "b/answer.txt": `{"n": 2}`},

		"?result=answer&where=guess>1": {"b/answer.txt": `{"n": 2}`},
	} {
		a := s.get(http.StatusOK, "results"+query)
		s.wantNotes(a, "not completed: row c")
		if diff := cmp.Diff(want, unzip(t, a.Body)); diff != "" {
			t.Errorf("the files of results%s (-want +got):\n%s", query, diff)
		}
	}
}

func unzip(t *testing.T, data []byte) map[string]string {
	t.Helper()
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, f := range archive.File {
		var content bytes.Buffer
		r, err := f.Open()
		if err == nil {
			_, err = content.ReadFrom(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		files[f.Name] = content.String()
	}
	return files
}
