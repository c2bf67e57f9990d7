package authortest

import (
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func (w *world) job(id string) (j userapi.Job) {
	w.JSON(coordtest.Operator, "/jobs/"+id, &j)
	return j
}

func TestLike(t *testing.T) {
	w := newWorld(t)
	const keys = `resources = { cores = { default = 1, max = 8 }, memory = { default = "1 GiB", max = "9 GiB" } }
input = [{ name = "curves", multiplicity = "*" }, { name = "answer" }]
parameter = [{ name = "clip", type = "double", default = 3 }, { name = "bands", multiplicity = "*" },
  { name = "key", secret = true, required = false }]`
	w.alice.ok(publish, folder(t, source("mine", "1", keys), ""))
	a, b := write(t, filepath.Join(t.TempDir(), "a.csv"), "a"), write(t, filepath.Join(t.TempDir(), "b.csv"), "b")
	first := w.bob.ok("job submit mine -p clip=5 -p bands=r -p bands=g -p resource_cores=2 -p resource_memory=1.5GB "+
		"--label night --duration 7m --priority 3 --site paris -f curves=https://archive.example/c",
		"-f", "curves=@"+a, "-f", "answer=@"+b)
	w.alice.ok(publish, folder(t, source("mine", "2", strings.Replace(keys, "bands", "colours", 1)), ""))

	check := func(change func(*userapi.Job), more ...string) {
		t.Helper()
		want := w.job(first)
		change(&want)
		if diff := cmp.Diff(want, w.job(w.bob.ok("job submit --like "+first, more...)),
			cmpopts.IgnoreTypes(time.Time{}), cmpopts.IgnoreFields(want, "ID", "URL", "Reason", "Version"),
			cmpopts.IgnoreFields(userapi.Input{}, "URL")); diff != "" {
			t.Errorf("%q: %s", more, diff)
		}
	}
	check(func(j *userapi.Job) { j.Parameters[0].Values = []string{"2"} }, "-p", "CLIP=2")
	check(func(j *userapi.Job) { j.Parameters[0].Values, j.Parameters[0].Default = []string{"3"}, true },
		"--unset", "clip")
	check(func(j *userapi.Job) { j.Label, j.Priority, j.Resources.Cores = "", 0, 4 },
		"--label=", "--priority=0", "-p", "resource_cores=4")
	check(func(j *userapi.Job) { j.Inputs = j.Inputs[1:] }, "-f", "curves=@"+a)

	w.bob.want(1, "--unset bands", "job submit mine -p key=hush --like", first)
	newer := w.bob.ok("job submit mine -p key=hush --unset bands --like", first)
	w.bob.want(0, "mine 2\n", "job get", newer)
	w.bob.want(1, "key is secret", "job submit --like", newer)
	w.bob.want(2, "no such parameter", "job submit --unset clap --like", first)
	w.alice.want(1, "no such job", "job submit --like", first)
}

func TestSameFiltersEverywhere(t *testing.T) {
	w := newWorld(t)
	data := "data=@" + write(t, filepath.Join(t.TempDir(), "m31-r.fits"), "x")
	jobs := []string{
		w.alice.ok("job submit trial --label night-4 -p number=2 -p text=007 -p password=hush -f", data),
		w.alice.ok("job submit trial --draft --label night-42 -p many=a -p many=b"),
		w.bob.ok("job submit strict --draft -p number=2 -p", "text="+strings.Repeat("x", 30_000)),
	}
	w.TakeLeaseOf(jobs[0])
	created := func(i int) string { return w.job(jobs[i]).Created.Format(time.RFC3339Nano) }

	for filters, want := range map[string]string{
		"label=night-4": "0", "label=nig*": "01", "label=*t*2": "1", "label=night": "", "label=*": "01",
		"search=night": "01", "search=m31 label=night*": "0",
		"param=number=+02": "02", "param=NUMBER=1": "1", "param=text=7": "", "param=text=": "1", "param=password=hush": "",
		"param=many=b": "1", "param=number=2 param=text=007": "0", "param=none=1": "",
		"input=m31-r.fits": "0", "input=*.fits": "0", "input=data": "0", "input=m31": "",
		"site=paris": "0", "owner=bob": "2", "definition=trial@1.0.0": "01", "definition=trial@2": "",
		"after=1d": "012", "before=1d": "", "before=1960-01-01": "", "phase=PENDING before=" + created(2): "1",
		"after=" + created(0) + " before=" + created(2): "1",
	} {
		query := url.Values{}
		for filter := range strings.FieldsSeq(filters) {
			name, value, _ := strings.Cut(filter, "=")
			query.Add(name, value)
		}
		for where, text := range map[string]string{
			"API":     w.Want(200, w.GetAs(coordtest.Operator, "/api/v1/jobs?"+query.Encode())).Text(),
			"page":    w.Want(200, w.GetAs(coordtest.Operator, "/jobs?"+query.Encode())).Text(),
			"command": w.operator.ok("job ls --" + strings.ReplaceAll(filters, " ", " --")),
		} {
			got := ""
			for i, id := range jobs {
				if strings.Contains(text, id) {
					got += fmt.Sprint(i)
				}
			}
			if got != want {
				t.Errorf("%s, %s: jobs %q, want %q", where, filters, got, want)
			}
		}
	}

	w.alice.ok("job share --user bob", jobs[0])
	w.bob.want(0, jobs[0], "job ls --shared --owner alice -p number=2")
	w.bob.want(0, "No jobs", "job ls --shared --owner operator")
}

func TestUnknownQueryParameters(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{"/jobs", "/api/v1/jobs", "/api/v1/sites", "/api/v1/provenance/jobs"} {
		w.WantWords(w.Want(400, w.GetAs(coordtest.Alice, path+"?lable=")).Text(), "unknown query parameter", "lable")
	}
	for _, query := range []string{"param=clip", "before=soon", "label=a&label=b"} {
		w.Want(400, w.GetAs(coordtest.Alice, "/jobs?"+query))
		w.Want(400, w.GetAs(coordtest.Alice, "/api/v1/jobs?"+query))
	}
}

// slowYes does something before it answers a question with yes.
type slowYes func()

func (meanwhile slowYes) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "y\n"), io.EOF
}

func TestCommandsTakeFilters(t *testing.T) {
	w := newWorld(t)
	var done []string
	for range 2 {
		id := w.alice.ok("job submit trial --label night")
		w.TakeLeaseOf(id).Commit(siteapi.Facts{}, coordtest.MainOutput(id))
		done = append(done, id)
	}
	w.alice.want(0, "This will wait for 2 jobs", "job wait --label night")
	waiting := w.alice.ok("job submit trial --label night")
	others := []string{w.alice.ok("job submit trial --label night-2"), w.bob.ok("job submit trial --label night")}

	dir := t.TempDir()
	w.alice.want(1, waiting+" is QUEUED and has no results", "job results get --label night answer -d", dir)
	for _, id := range done {
		wantFile(t, id, dir, id, "answer.txt")
	}
	w.alice.want(0, "This will download the results of 2 jobs", "job results get --phase completed -d", dir)

	for _, command := range []string{"job abort", "job rm"} {
		w.alice.want(1, waiting, command+" --label night") // shown, and not confirmed
		w.alice.want(0, waiting, command+" --label night --yes --dry-run")
		w.alice.want(0, waiting, command+" --dry-run", waiting)
		w.alice.want(2, "--label is empty", command+" --yes --label=")
		w.alice.want(2, "--param is empty", command+" --yes --param=")
		w.alice.want(2, "either job ids", command+" --yes")
		w.alice.want(2, "either job ids", command+" --yes --shared=false")
		w.alice.want(2, "either job ids", command+" --label night", waiting)
		w.operator.want(1, "no job matches", command+" --label night --yes")
		w.operator.want(0, others[1], command+" --label night --owner * --dry-run")
	}
	w.alice.want(0, "This will abort 1 job.", "job abort --label night --yes")
	w.alice.want(4, "ABORTED", "job wait --label night")

	asked := w.alice
	asked.in = slowYes(func() { others = append(others, w.alice.ok("job submit trial --label night")) })
	asked.want(0, "This will delete 3 jobs", "job rm --label night")
	for _, id := range append(done, waiting) {
		w.alice.want(1, "no such job", "job get", id)
	}
	for _, id := range others {
		w.operator.want(0, "QUEUED", "job get", id)
	}
}
