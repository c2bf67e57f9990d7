package prov

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var update = flag.Bool("update", false, "write the golden files anew")

const (
	shaSeries = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
	shaTable  = "60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752"
	shaPlot   = "fd61a03af4f77d870fc21e05e7e80678095c92d808cfb3b5c279ee04c74aca13"
	shaLog    = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	job1      = "j01ke5nzv0fghjkmnpqrstvwxy0"
	job2      = "j01ke5nzv1fghjkmnpqrstvwxy0"
)

func at(seconds int) time.Time {
	return time.Date(2026, 11, 20, 10, 0, 0, 500_000_000, time.UTC).Add(time.Duration(seconds) * time.Second)
}

func ptr[T any](v T) *T { return &v }

// TestFromDefinition checks that the graph of a definition is a part of the graphs of its jobs, except for logs that
// they do not have.
func TestFromDefinition(t *testing.T) {
	job := completed()
	whole := graphOf(t, job)
	plan, err := FromDefinition(job.Definition, testAuthority)
	if err != nil {
		t.Fatal(err)
	}
	inPlan := map[QName]bool{}
	for st := range plan.All() {
		if inPlan[st.ID] = true; st.Kind.IsElement() && !strings.HasSuffix(st.ID.Local, "."+internalLog) {
			in, ok := whole.Get(st.Kind, st.ID)
			if !ok || !slices.Equal(in.Attrs, st.Attrs) {
				t.Errorf("the graph of the job has %s: %v, not %v", st.ID, in, st)
			}
		}
	}
	for st := range whole.Statements(Entity) {
		if st.ID.Prefix == "jdl" && !inPlan[st.ID] {
			t.Errorf("the graph of the definition has no %s", st.ID)
		}
	}
	for _, bad := range []Definition{{}, {Version: "1"}} {
		if _, err := FromDefinition(bad, testAuthority); !errors.Is(err, ErrStatement) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
	if _, err := FromDefinition(job.Definition, "nowhere"); !errors.Is(err, ErrName) {
		t.Errorf("no authority: %v", err)
	}
}

// completed is a job with given and default parameters, a secret, an upload, results and logs.
func completed() Job {
	return Job{
		ID: job1, Label: "sun \"spots\"", Phase: "COMPLETED", Owner: User{ID: "alice", Name: "Alice Ö."},
		Created: at(0), Queued: at(1), Started: at(5), Ended: at(20), RunLimit: 600, Coordinator: Program{"consort", "0.1.0"},
		Definition: Definition{
			Name: "periodogram", Version: "1.2.0", Digest: shaLog, Title: "Lomb-Scargle periodogram", Type: "Analysis",
			Doc:         "https://doc.example/p",
			CodeLicence: "BSD-3-Clause", ResultsLicence: "CC-BY-4.0", Cite: []string{"doi:10.1007/BF00648343"},
			People: []Person{
				{Name: "Nicholas R. Lomb", Role: "Author"}, {Name: "Zoë", ORCID: "0000-0002-1825-0097", Contact: true},
			},
			Software: []Dependency{{Name: "python3", Version: ">=3.11"},
				{Name: "numpy", Image: "hub.example/numpy@sha256:" + shaPlot, Digest: "sha256:" + shaPlot}},
			Configs: []ConfigDescription{{Name: "p.conf", ContentType: "application/toml", Template: "p.conf.tmpl",
				SHA256: shaLog}, {Name: "run.sh", SHA256: shaTable, Script: true}},
			Parameters: []ParameterDescription{
				{Name: "min_period", Type: "double", Unit: "yr", UCD: "time.period", Min: "0.1", Max: "1000", Default: ptr("2")},
				{Name: "max_period", Type: "double", Unit: "yr", Default: ptr("100")},
				{Name: "window", Type: "string", Options: []string{"none", "hann"}, Default: ptr("none")},
				{Name: "password", Type: "string", Secret: true, Default: ptr("hunter2")},
			},
			Inputs: []FileDescription{{Role: "series", Usage: "Main", Multiplicity: "1", ContentTypes: []string{"text/csv"}}},
			Outputs: []FileDescription{{Role: "table", Usage: "Main", ContentTypes: []string{"application/x-votable+xml"}},
				{Role: "plot", Usage: "Preview"}},
		},
		Parameters: []Parameter{
			{Name: "min_period", Type: "double", Values: []string{"2"}, Default: true},
			{Name: "max_period", Type: "double", Values: []string{"50"}},
			{Name: "window", Type: "string", Values: []string{"none"}, Default: true},
			{Name: "password", Type: "string", Values: []string{"hunter2"}, Secret: true},
		},
		Configs: []ConfigFile{{Name: "p.conf", SHA256: shaPlot, Size: ptr(int64(1000))},
			{Name: "run.sh", SHA256: shaTable, Script: true}},
		Inputs: []Input{{Role: "series", Upload: "01ke5nzuzz", Name: "sunspots.csv", MediaType: "text/csv",
			SHA256: shaSeries, Size: ptr(int64(6123))}},
		Attempts: []Attempt{{
			Epoch: 1, Site: "meudon", Agent: Program{"consort-agent", "0.1.0"}, Batch: "slurm", BatchID: "4711", Node: "node7",
			Leased:    at(2),
			Submitted: at(4), Started: at(6), Ended: at(18), Outcome: OutcomeCommitted, Exit: ptr(int32(0)),
			CPUSeconds: ptr(10.5), WallSeconds: ptr(12.0), MaxRSSBytes: 1 << 25, Cores: 1,
			Image: "sha256:" + shaPlot, Software: []Dependency{{Name: "python3", Version: "3.11.2"},
				{Name: "numpy", Version: "1.24.2"}},
		}},
		Transfers: []Transfer{
			{N: 1, Epoch: 1, Direction: TransferIn, Role: "series", Protocol: "https", Bytes: 6123, Files: 1, SHA256: shaSeries,
				Started: at(3), Ended: at(4)},
			{N: 2, Epoch: 1, Direction: TransferOut, Protocol: "sftp", Bytes: 9000, Files: 4, Started: at(18), Ended: at(19)},
		},
		Results: []Result{
			{ID: "table", Name: "periodogram.vot", MediaType: "application/x-votable+xml", SHA256: shaTable,
				Size: ptr(int64(8000)), DerivedFrom: []string{"series"}},
			{ID: "plot", Name: "plot.svg", MediaType: "image/svg+xml", SHA256: shaPlot, Size: ptr(int64(1000)),
				DerivedFrom: []string{"series"}},
		},
		Logs: []Log{{ID: "stdout", SHA256: shaLog, Size: ptr(int64(0))}, {ID: "stderr", SHA256: shaLog, Size: ptr(int64(0))}},
	}
}

func failed() Job {
	job := completed()
	job.Phase, job.Results = "ERROR", nil
	job.Error = &Failure{"user", "sunspots.csv, line 3:\n\"\x1b[31mx\" is not a number"}
	job.Attempts[0].Outcome, job.Attempts[0].Exit, job.Attempts[0].Error = "failed", ptr(int32(2)), job.Error
	return job
}

// aborted is a job that ended before any attempt started.
func aborted() Job {
	job := completed()
	job.Phase, job.Owner, job.Started = "ABORTED", User{}, time.Time{}
	job.Attempts, job.Transfers, job.Results, job.Logs = nil, nil, nil, nil
	return job
}

// retried is a job that takes its input from an earlier job and failed once, at another site. It has two inputs of
// one role, and a collection as result. Its files were deleted.
func retried() Job {
	job := completed()
	job.ID, job.Definition = job2, Definition{Name: "fold", Version: "1"}
	job.Parameters = []Parameter{{Name: "period", Type: "double", Values: []string{"11.1"}},
		{Name: "tag", Type: "string", Values: []string{"a", "b"}}}
	job.Inputs = []Input{
		{Role: "series", Job: job1, Result: "table", Gone: true, Deleted: at(900), SHA256: shaTable, Size: ptr(int64(8000)),
			MediaType: "application/x-votable+xml"},
		{Role: "series", URL: "https://bob:pw@archive.example/s.csv?x=1", SHA256: shaSeries, Size: ptr(int64(6123))},
	}
	second := job.Attempts[0]
	second.Epoch = 2
	job.Attempts = []Attempt{{Epoch: 1, Site: "lyon", Agent: Program{"consort-agent", "0.0.9"}, Batch: "gridengine",
		Started: at(5), Outcome: "lost",
		Error: &Failure{Class: "lost", Message: "site unreachable"}}, second}
	job.Transfers = []Transfer{
		{N: 1, Epoch: 1, Direction: TransferIn, Role: "series", Index: 2, Protocol: "https", Failed: true},
		{N: 2, Epoch: 2, Direction: TransferIn, Role: "series", Index: 1, Protocol: "https", Bytes: 8000},
		{N: 3, Epoch: 2, Direction: TransferIn, Role: "series", Index: 2, Protocol: "https", Bytes: 6123},
		{N: 4, Epoch: 2, Direction: TransferIn, Role: "series", Index: 2, Protocol: "https", Bytes: 6123},
		{N: 5, Epoch: 2, Direction: TransferOut, Role: "images", Protocol: "sftp", Bytes: 10},
	}
	job.Results = []Result{{ID: "images", Collection: true, DerivedFrom: []string{"series"}, Members: []Member{
		{Path: "a/1.fits", SHA256: shaPlot, Size: ptr(int64(5)), MediaType: "image/fits"},
		{Path: "a/ü 2.fits", SHA256: shaPlot, Size: ptr(int64(5)), MediaType: "image/fits"}}}}
	job.Destroyed, job.Reason = at(1000), "retention"
	return job
}

// retracted is a job whose input and one result were retracted, the result by an operator. The retraction of another
// result was withdrawn.
func retracted() Job {
	job := completed()
	job.Inputs[0].Retracted = &Retraction{Time: at(500), By: "alice", Reason: "the counts before 1750 are wrong"}
	job.Results[0].Retracted = &Retraction{Time: at(600), By: "root"}
	job.Results[0].Withdrawn = []Retraction{{Time: at(510), By: "root", Reason: "the wrong table", Withdrawn: at(520),
		WithdrawnBy: "alice"}}
	job.Results[1].Withdrawn = []Retraction{{Time: at(530), By: "alice", Reason: "axes", Withdrawn: at(540),
		WithdrawnBy: "alice"}}
	job.Results = append(job.Results, Result{ID: "parts", Collection: true, Members: []Member{
		{Path: "1.csv", SHA256: shaPlot, Size: ptr(int64(1000)),
			Retracted: &Retraction{Time: at(700), By: "alice", Reason: "cut off"}}}})
	return job
}

// reused is a job with the results of an earlier one.
func reused() Job {
	job := completed()
	job.ID, job.ReusedFrom = job2, job1
	job.Created, job.Queued, job.Started, job.Ended = at(100), at(100), at(100), at(100)
	job.Attempts, job.Transfers, job.Logs = nil, nil, nil
	job.Inputs[0].Upload = "01ke5nzuzy"
	return job
}

// project is the job of a script that has read a file of its owner, and may have read the output of an earlier job.
func project() Job {
	data := Input{Role: "../data/flux 1.txt", SHA256: strings.Repeat("a", 64), Size: new(int64(9)), Owner: new("alice"), Name: "flux 1.txt"}
	chain := Input{Role: "chain.h5 (may have been read)", SHA256: strings.Repeat("b", 64), Job: job1, Result: "files/chain.h5"}
	return Job{
		ID: job2, Definition: Definition{Name: "plot", Version: "1"}, Owner: User{ID: "alice"}, Phase: "COMPLETED",
		Created: at(100), Started: at(101), Ended: at(102),
		Parameters: []Parameter{{Name: "command-line", Type: "string", Values: []string{"plot.py"}}},
		Attempts:   []Attempt{{Epoch: 1, Site: "paris", Leased: at(100), Started: at(101), Ended: at(102), Outcome: OutcomeCommitted}},
		Project: Project{
			Commit: strings.Repeat("c", 40), Modified: true, Warnings: []string{"reads were not observed"},
			Files: []ProjectFile{{data, AccessRead}, {chain, AccessUnknown}},
		},
	}
}

// private is a job as seen by other users, who may not see one parameter.
func private() Job {
	job := completed()
	job.Parameters[1].Private = true
	return job
}

// internal is a job whose code described its own provenance. Its graph has a bundle.
func internal() Job {
	job := completed()
	job.Inputs[0].Path = "series.csv"
	job.InternalProvenance = []byte(opusLike)
	job.Logs = append(job.Logs, Log{ID: "provenance", SHA256: shaSeries, Size: ptr(int64(len(opusLike)))})
	return job
}

// malformed is a job whose code wrote an invalid document of its provenance.
func malformed() Job {
	job := internal()
	job.InternalProvenance = []byte("{\"entity\": [")
	return job
}

func graphOf(t testing.TB, job Job) *Graph {
	t.Helper()
	g, err := FromJob(job, testAuthority)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

var jobCases = []struct {
	name string
	job  func() Job
	root QName
}{
	{"completed", completed, ResultID(job1, "plot")},
	{"failed", failed, JobID(job1)},
	{"aborted", aborted, JobID(job1)},
	{"retried", retried, MemberID(job2, "images", "a/1.fits")},
	{"retracted", retracted, ResultID(job1, "table")},
	{"reused", reused, ResultID(job2, "table")},
	{"project", project, JobID(job2)},
	{"private", private, JobID(job1)},
	{"internal", internal, ResultID(job1, "table")},
	{"malformed", malformed, JobID(job1)},
}

func compareGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs; got\n%s", name, got)
	}
}

func TestGolden(t *testing.T) {
	for _, c := range jobCases {
		t.Run(c.name, func(t *testing.T) {
			g := graphOf(t, c.job())
			compareGolden(t, c.name+".json", jsonOf(t, g))
			compareGolden(t, c.name+".provn", provnOf(t, g))
			var b bytes.Buffer
			if err := WriteTree(&b, g, c.root, TreeOptions{}); err != nil {
				t.Fatal(err)
			}
			compareGolden(t, c.name+".tree", b.String())
			for _, p := range g.Validate() {
				t.Errorf("%s %s %s", p.Code, p.Statement, p.Text)
			}
			if back, err := ReadJSON(strings.NewReader(jsonOf(t, g)), DefaultLimits()); err != nil || !back.Equal(g) {
				t.Errorf("PROV-JSON comes back differently: %v", err)
			}
			if !graphOf(t, c.job()).Equal(g) || jsonOf(t, graphOf(t, c.job())) != jsonOf(t, g) {
				t.Error("the same job gives another graph")
			}
		})
	}
}

// TestLineageAcrossJobs checks that the graphs of different jobs share nodes.
func TestLineageAcrossJobs(t *testing.T) {
	g := graphOf(t, retried())
	if err := g.Merge(graphOf(t, completed())); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := WriteTree(&b, g, MemberID(job2, "images", "a/1.fits"), TreeOptions{ASCII: true}); err != nil {
		t.Fatal(err)
	}
	compareGolden(t, "lineage.tree", b.String())
	if s := b.String(); strings.IndexFunc(s, func(r rune) bool { return r > 126 }) >= 0 {
		t.Error("not ASCII")
	}
	if err := WriteTree(&b, g, QName{"ent", "none"}, TreeOptions{}); !errors.Is(err, ErrNotFound) {
		t.Errorf("unknown root: %v", err)
	}
}

// TestTreeOfReusedJob checks that the tree continues through the job whose results were reused.
func TestTreeOfReusedJob(t *testing.T) {
	g := graphOf(t, reused())
	if err := g.Merge(graphOf(t, completed())); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := WriteTree(&b, g, ResultID(job2, "table"), TreeOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"reused the results of  periodogram 1.2.0", "attempt 1 at meudon"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in %s", want, b.String())
		}
	}
}

func TestSecretsStayOut(t *testing.T) {
	for _, c := range jobCases {
		g := graphOf(t, c.job())
		for _, text := range []string{jsonOf(t, g), provnOf(t, g)} {
			if strings.Contains(text, "hunter2") || strings.Contains(text, "bob:pw") {
				t.Errorf("%s shows a secret", c.name)
			}
		}
	}
}

func TestAbortedBeforeStart(t *testing.T) {
	g := graphOf(t, aborted())
	for k, n := range map[Kind]int{Usage: 0, Generation: 0, Activity: 1, Attribution: 4} {
		got := 0
		for range g.Statements(k) {
			got++
		}
		if got != n {
			t.Errorf("%d statements of %v, want %d", got, k, n)
		}
	}
	j, _ := g.Get(Activity, JobID(job1))
	if v, ok := j.Attr(fedTerm("requestedInput")); !ok || v != Name(UploadID("01ke5nzuzz")) {
		t.Errorf("the requested input is %v", v)
	}
}

// TestNoClockSkew checks normal delays: the coordinators learn of a start after it has happened, and lease a job long
// before it.
func TestNoClockSkew(t *testing.T) {
	job := completed()
	job.Attempts[0].Started = job.Started.Add(-100 * time.Millisecond)
	job.Transfers[1].Ended = job.Ended.Add(time.Second)
	g := graphOf(t, job)
	a, _ := g.Get(Activity, AttemptID(job1, 1))
	if v, ok := a.Attr(fedTerm("clockSkew")); ok {
		t.Errorf("clockSkew is %v", v)
	}
	if u, _ := g.Get(Usage, UsageID(job1, "series", 0)); !u.Time.Equal(job.Started) {
		t.Errorf("the usage is at %v, the start of the job at %v", u.Time, job.Started)
	}
}

// TestTransfersInsideAttempt checks that the transfers lie within the time of their attempt.
func TestTransfersInsideAttempt(t *testing.T) {
	job := completed()
	g := graphOf(t, job)
	a, _ := g.Get(Activity, AttemptID(job1, 1))
	for n := range job.Transfers {
		x, ok := g.Get(Activity, TransferID(job1, n+1))
		if !ok || outside(x.Time, a.Time, a.End) || outside(x.End, a.Time, a.End) {
			t.Errorf("transfer %d from %v to %v, attempt from %v to %v", n+1, x.Time, x.End, a.Time, a.End)
		}
	}
	if v, _ := a.Attr(fedTerm("startedAt")); v != DateTime(at(6)) {
		t.Errorf("the code started at %v", v)
	}
	if v, _ := a.Attr(fedTerm("endedAt")); v != DateTime(at(18)) {
		t.Errorf("the code ended at %v", v)
	}
}

// TestClockOfSiteAhead has results that arrived before they were made.
func TestClockOfSiteAhead(t *testing.T) {
	job := completed()
	job.Attempts[0].Ended = job.Ended.Add(time.Minute)
	a, _ := graphOf(t, job).Get(Activity, AttemptID(job1, 1))
	if v, _ := a.Attr(fedTerm("clockSkew")); v != Boolean(true) {
		t.Errorf("attempt %+v", a)
	}
	job.Attempts[0].Outcome = "cancelled" // a cancelled attempt may end after its job
	a, _ = graphOf(t, job).Get(Activity, AttemptID(job1, 1))
	if v, ok := a.Attr(fedTerm("clockSkew")); ok {
		t.Errorf("clockSkew is %v", v)
	}
}

func TestClockSkew(t *testing.T) {
	job := completed()
	job.Attempts[0].Started = at(-60)
	g := graphOf(t, job)
	a, _ := g.Get(Activity, AttemptID(job1, 1))
	if v, _ := a.Attr(fedTerm("clockSkew")); v != Boolean(true) || !a.Time.Equal(at(-60)) {
		t.Errorf("attempt %+v", a)
	}
	if u, _ := g.Get(Usage, UsageID(job1, "series", 0)); !u.Time.IsZero() {
		t.Error("a usage outside its activity")
	}
}

func TestSameContentIsOneEntity(t *testing.T) {
	job := completed()
	job.Configs = nil
	job.Results[1].SHA256 = job.Results[0].SHA256
	job.Results[1].Size = job.Results[0].Size
	g := graphOf(t, job)
	n := 0
	for s := range g.Statements(Specialization) {
		if s.Ref(1) == ContentID(shaTable) {
			n++
		}
	}
	if n != 2 {
		t.Errorf("%d results of the same content, want 2", n)
	}
}

func TestLargeCollection(t *testing.T) {
	job := retried()
	job.Results[0].Members = nil
	for i := range 20_000 {
		job.Results[0].Members = append(job.Results[0].Members,
			Member{Path: fmt.Sprintf("d/%05d.fits", i), SHA256: fmt.Sprintf("%064x", i), Size: ptr(int64(i))})
	}
	start := time.Now()
	g := graphOf(t, job)
	if _, ok := g.Get(Entity, MemberID(job2, "images", "d/19999.fits")); !ok {
		t.Error("a member is missing")
	}
	var b strings.Builder
	if err := WriteTree(&b, g, ResultID(job2, "images"), TreeOptions{}); err != nil ||
		!strings.Contains(b.String(), "20000 files") {
		t.Errorf("%v\n%s", err, b.String())
	}
	t.Logf("%d statements in %v", g.Len(), time.Since(start))
}

// TestTreeDepth checks that the tree follows a chain of jobs only to the given depth, and a cycle only once.
func TestTreeDepth(t *testing.T) {
	g := newTestGraph(t)
	for i := range 10 {
		made, by, from := ResultID("j", fmt.Sprint("r", i)), JobID(fmt.Sprint("k", i)),
			ResultID("j", fmt.Sprint("r", (i+1)%10))
		for _, st := range []Statement{{Kind: Entity, ID: made}, {Kind: Activity, ID: by},
			{Kind: Generation, Refs: []QName{made, by}}, {Kind: Usage, Refs: []QName{by, from}}} {
			if err := g.Add(st); err != nil {
				t.Fatal(err)
			}
		}
	}
	for depth, lines := range map[int]int{0: 21, 3: 8} {
		var b strings.Builder
		if err := WriteTree(&b, g, ResultID("j", "r0"), TreeOptions{Depth: depth}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(b.String(), "\n"); got != lines {
			t.Errorf("depth %d: %d lines, want %d\n%s", depth, got, lines, b.String())
		}
	}
}

func TestFromJobRefuses(t *testing.T) {
	twice := completed()
	twice.Logs = nil
	twice.Results = append(twice.Results, Result{ID: "plot"})
	if _, err := FromJob(twice, testAuthority); err != nil {
		t.Errorf("a result given twice: %v", err)
	}
	twice.Transfers = nil // they would change the start of the attempt
	twice.Attempts = append(twice.Attempts, Attempt{Epoch: 1, Started: at(900)})
	if _, err := FromJob(twice, testAuthority); !errors.Is(err, ErrConflict) {
		t.Errorf("one epoch with two starts: %v", err)
	}
	if _, err := FromJob(completed(), "urn:x"); !errors.Is(err, ErrName) {
		t.Errorf("authority: %v", err)
	}
	if _, err := FromJob(Job{}, testAuthority); !errors.Is(err, ErrStatement) {
		t.Errorf("empty job: %v", err)
	}
}

// genHostileJob makes jobs with arbitrary text in every field.
func genHostileJob() *rapid.Generator[Job] {
	return rapid.Custom(func(t *rapid.T) Job {
		text := genText()
		s := func() string { return text.Draw(t, "text") }
		job := retried()
		job.ID, job.Label, job.Owner = "j"+s(), s(), User{s(), s(), s()}
		job.Definition = Definition{Name: "d" + s(), Version: s(), Title: s(), Inputs: []FileDescription{{Role: s()}},
			Parameters: []ParameterDescription{{Name: s(), Default: ptr(s())}}}
		job.Parameters = []Parameter{{Name: s(), Type: rapid.SampledFrom([]string{"int", "double", "boolean", "uri",
			""}).Draw(t, "type"), Values: []string{s()}}}
		job.Inputs = append(job.Inputs, Input{Role: s(), Upload: s(), Name: s(), SHA256: s()}, Input{Role: s(), URL: s()})
		job.Attempts = append(job.Attempts, Attempt{Epoch: 3, Site: s(), Agent: Program{s(), s()}, Batch: s(), BatchID: s(),
			Error: &Failure{s(), s()}})
		job.Results = append(job.Results, Result{ID: s(), Name: s(), Members: []Member{{Path: s()}}})
		return job
	})
}

func TestHostileJobs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := genHostileJob().Draw(t, "job")
		g, err := FromJob(job, testAuthority)
		if errors.Is(err, ErrConflict) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		var document, tree strings.Builder
		if WriteJSON(&document, g) != nil || WriteTree(&tree, g, ResultID(job.ID, "images"), TreeOptions{}) != nil {
			t.Fatal("cannot write")
		}
		back, err := ReadJSON(strings.NewReader(document.String()), DefaultLimits())
		if err != nil || !back.Equal(g) {
			t.Fatalf("PROV-JSON: %v", err)
		}
		if strings.ContainsAny(tree.String(), "\x1b\x00\r") {
			t.Fatalf("control characters in %q", tree.String())
		}
	})
}

func TestPythonReadsHostileJobs(t *testing.T) {
	var graphs []*Graph
	for seed := range 50 {
		g, err := FromJob(genHostileJob().Example(seed), testAuthority)
		if errors.Is(err, ErrConflict) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		graphs = append(graphs, g)
	}
	comparePython(t, graphs)
}

func TestJobAsJSON(t *testing.T) {
	for _, c := range jobCases {
		text, err := json.Marshal(c.job())
		if err != nil {
			t.Fatal(err)
		}
		var back Job
		if err := json.Unmarshal(text, &back); err != nil {
			t.Fatal(err)
		}
		if !graphOf(t, back).Equal(graphOf(t, c.job())) {
			t.Errorf("%s comes back differently", c.name)
		}
	}
}
