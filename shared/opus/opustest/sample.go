package opustest

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The callers of the sample. SecondAnn is another account with the name of Ann, and Visitor is a user of the portal.
var (
	Ann       = User{"ann", "token-of-ann"}
	SecondAnn = User{"ann", "second-token-of-ann"}
	Ben       = User{"ben@example.org", "token-of-ben"}
	Guest     = User{"anonymous", "anonymous"}
	Visitor   = User{"visitor-17", "token-of-the-portal"}
)

// The codes of the sample. OldCut has the name and the version of Cut.
var (
	Cut = Code{Name: "cut_spectrum", Parameters: []string{"target=M 31", "bands=2"},
		Results: []string{"pieces=band_*.txt", "report=report.txt", "plot=plot.png"},
		Script:  "for n in $(seq $bands); do echo \"$target $n\" > band_$n.txt; done\necho \"$bands bands\" > $report\n"}
	OldCut = Code{Name: Cut.Name, Parameters: Cut.Parameters, Results: Cut.Results, Script: "# no bands yet\n" + Cut.Script}
	Words  = Code{Name: "CountWords", Parameters: []string{"total=total.txt"}, Inputs: []string{"text=text.txt"},
		Results: []string{"total=total.txt"}, Script: "wc -w < $text > $total\n"}
	Retired = Code{Name: "retired_fit", Results: []string{"fit=fit.txt"}, Script: "echo 1.5 > $fit\n"}
	Planned = Code{Name: "planned", Results: []string{"plan=plan.txt"}, Script: "echo soon > $plan\n"}
)

// Sample is a small installation with one job for each case of a move.
type Sample struct {
	Folder, Settings string
	Jobs             []Job
}

// NewSample writes the sample into a folder. Rights and owners are checked, unless more settings say otherwise.
func NewSample(t testing.TB, dir, baseURL, moreSettings string) *Sample {
	t.Helper()
	s := &Sample{Folder: filepath.Join(dir, "var"), Settings: filepath.Join(dir, "settings.env"), Jobs: sampleJobs()}
	in := Open(s.Folder)
	for name, c := range map[string]Code{
		"cut_spectrum": Cut, "CountWords": Words, "tmp/cut_spectrum": Cut, "tmp/retired_fit": Retired, "tmp/planned": Planned,
		"saved/retired_fit_v1_2024-02-01T10:00:00_DELETED": Retired,
	} {
		in.AddCode(name, c)
	}
	in.AddUser(Guest, "cut_spectrum")
	in.AddUser(User{"opus-admin", "TBD!"}, "")
	in.AddUser(Ann, "all")
	in.AddUser(SecondAnn, "CountWords")
	in.AddUser(Ben, "CountWords,")
	in.AddUser(Visitor, ",cut_spectrum")
	for i := range s.Jobs {
		s.Jobs[i].Created = time.Date(2024, 7, 1, 12, i, 0, 0, time.UTC)
		in.AddJob(s.Jobs[i])
	}
	settings := "OPUS_BASE_URL=" + baseURL + "\nOPUS_ALLOW_ANONYMOUS=true\n" +
		`OPUS_APP_TOKENS='{"` + Visitor.Token + `": {"name": "portal", "active": true, "jobs": ["cut_spectrum"]}}'` + "\n"
	if err := in.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(s.Settings, []byte(settings+moreSettings), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

func sampleJobs() []Job {
	report := func(entity, text string) []File {
		return []File{{Entity: entity, Role: "report", Name: "report.txt", Text: text}}
	}
	band := func(entity, n string) File {
		return File{Entity: entity, Role: "pieces", Name: "band_" + n + ".txt", Text: entity + " " + n + "\n", Pattern: true}
	}
	values := []string{"target=NGC 1275", "bands=02"}
	return []Job{
		{ID: "a00001", Label: "first", Phase: "COMPLETED", Code: OldCut, Owner: Ann, Values: append(values, "remark=not declared"),
			Results: append(report("e00001", "two bands\n"), band("e00002", "1"), band("e00003", "2"))},
		{ID: "a00002", Label: "second", Phase: "COMPLETED", Code: Words, Owner: Ann, Values: []string{"total=total.txt"},
			Inputs:  []File{{Entity: "e00001", Role: "text", Name: "e00001_report.txt", Text: "two bands\n"}},
			Results: []File{{Entity: "e00004", Role: "total", Name: "total.txt", Text: "2\n"}}},
		{ID: "a00003", Label: "upload", Phase: "COMPLETED", Code: Words, Owner: Ben, Values: []string{"total=n.txt"},
			Inputs:  []File{{Entity: "e00005", Role: "text", Name: "stars.txt", Text: "Vega Deneb Altair\n"}},
			Results: []File{{Entity: "e00006", Role: "total", Name: "n.txt", Text: "3\n"}}},
		{ID: "a00004", Label: "of-deleted-code", Phase: "COMPLETED", Code: Retired, Owner: Ben,
			Results: []File{{Entity: "e00007", Role: "fit", Name: "fit.txt", Text: "1.5\n"}}},
		{ID: "a00005", Label: "failed", Phase: "ERROR", Message: "Error in cut_spectrum.sh running command: ls flat.fits",
			Code: Cut, Owner: Ann, Values: values, Results: []File{band("e00008", "1")}},
		{ID: "a00006", Label: "aborted", Phase: "ABORTED", Message: "Job aborted by user ann", Code: Cut, Owner: Ann, Values: values},
		{ID: "a00007", Label: "not-started", Phase: "PENDING", Code: Words, Owner: Ann, Values: []string{"total=words.txt"},
			Inputs: []File{{Entity: "e00009", Role: "text", Name: "planets.txt", Text: "Mars Venus Jupiter Saturn\n"}}},
		{ID: "a00008", Label: "stuck", Phase: "EXECUTING", Code: Cut, Owner: Ann, Values: values},
		{ID: "a00009", Label: "expired", Phase: "ARCHIVED", Message: "Job archived (phase was COMPLETED)", Code: Cut,
			Owner: Ann, Values: values, Results: report("e00010", "kept for a paper\n")},
		{ID: "a00010", Label: "guest", Phase: "COMPLETED", Code: Cut, Owner: Guest, Values: values,
			Results: report("e00011", "for a guest\n")},
		{ID: "a00011", Label: "from-portal", Phase: "COMPLETED", Code: Cut, Owner: Visitor,
			Values: append(values, "JOBNAME=cut_spectrum"), Results: report("e00012", "for the portal\n")},
		{ID: "a00012", Label: "other-account", Phase: "COMPLETED", Code: Words, Owner: SecondAnn,
			Inputs:  []File{{Entity: "e00013", Role: "text", Name: "one.txt", Text: "Sirius\n"}},
			Results: []File{{Entity: "e00014", Role: "total", Name: "total.txt", Text: "1\n"}}},
	}
}

// Get reads an address as a caller, and follows redirects.
func Get(t testing.TB, u User, address string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	if u != Guest {
		r.SetBasicAuth(u.Name, u.Token)
	}
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(data)
}

// CheckLinks checks that each link that OPUS printed gives the old bytes to the callers who may read its job, and is
// refused to all others.
func (s *Sample) CheckLinks(t testing.TB, base string, mayRead func(User, Job) bool) {
	t.Helper()
	for _, j := range s.Jobs {
		links := map[string]string{}
		for _, f := range append(j.Results[:len(j.Results):len(j.Results)], j.Inputs...) {
			for _, link := range []string{"/store?ID=" + f.Entity, "/store/?ID=" + f.Entity, "/store/" + f.Entity + "/" + f.Name} {
				links[link] = f.Text
			}
		}
		for name, text := range j.Logs() {
			links["//rest/"+j.Code.Name+"/"+j.ID+"/"+name], links["/uws/"+j.Code.Name+"/"+j.ID+"/"+name] = text, text
		}
		for link, want := range links {
			for _, u := range []User{Ann, SecondAnn, Ben, Guest, Visitor, {"visitor-18", Visitor.Token}} {
				switch status, body := Get(t, u, base+link); {
				case mayRead(u, j) && (status != http.StatusOK || body != want):
					t.Errorf("job %s, %s for %v: %d %q; want %q", j.Label, link, u, status, body, want)
				case !mayRead(u, j) && status != http.StatusForbidden && status != http.StatusUnauthorized &&
					(status != http.StatusNotFound || strings.HasPrefix(link, "/store")): // a code without access does not exist
					t.Errorf("job %s, %s for %v: %d %q; want a refusal", j.Label, link, u, status, body)
				}
			}
		}
	}
}

// IsOwner says who may read the jobs of the sample while owners are checked.
func IsOwner(u User, j Job) bool { return u == j.Owner }
