package worldtest

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/shared/uws"
)

// answers are the answers to questions. A question is a path that ada reads, or a command of the client after the name
// of who runs it. The release must answer it without an error, unless it begins with mayFail.
type answers map[string]string

const mayFail = "?"

func (s *stored) questions(o *observatory) []string {
	all := o.questionsAbout(s.draft, s.queued, s.running[0], s.running[1], s.suspended, s.held,
		s.completed, s.chained, s.many, s.reused, s.failed, s.aborted, s.expiring)
	for _, name := range []string{"gate", "drafted@draft", "deprecated@1.0.0", "withdrawn@1.0.0"} {
		all = append(all, "/api/v1/definitions/"+name, "ada definition show "+name+" --source")
	}
	return append(all,
		"/rest/gate", "/rest/probe?PHASE=ARCHIVED", "/api/v1/jobs", mayFail+"/api/v1/jobs/"+s.deleted, "/api/v1/account",
		"/api/v1/jobs/"+s.many+"/results/files/members", "/api/v1/provenance/retractions", "link "+s.link,
		"ada job ls -o json", "ada job ls --search étoile -o json", "ada usage -o json", "ada token ls -o json",
		"ada prov lineage "+s.completed+"/cleaned --forth", mayFail+"ada prov diff "+s.completed+" "+s.reused,
		"bob job ls --shared -o json", mayFail+"bob job get "+s.failed,
		"operator user ls -o json", "operator group ls -o json", "operator access ls -o json",
		"operator audit --user ada -o json",
	)
}

func (o *observatory) questionsAbout(jobs ...string) (all []string) {
	for _, id := range jobs {
		job := o.job(id)
		path := "/rest/" + job.Definition + "/" + id
		for _, below := range []string{
			"", "/parameters", "/results", "/rocrate",
			"/provjson", "/provn", "/provxml", "/provvot", "/provttl", "/provjsonld",
		} {
			all = append(all, path+below)
		}
		all = append(all, mayFail+path+"/error", mayFail+path+"/stdout", mayFail+path+"/stderr")
		for _, result := range job.Results {
			question := strings.TrimPrefix(result.URL, o.url)
			if job.Phase == string(uws.Archived) {
				question = mayFail + question
			}
			all = append(all, question)
		}
		all = append(all, "/api/v1/jobs/"+id, "/api/v1/jobs/"+id+"/sharing",
			"ada job get "+id+" -o json", "ada job results ls "+id+" -o json", "ada prov show "+id)
	}
	return all
}

// about returns the answers to the questions that name one of some jobs.
func (a answers) about(jobs ...string) answers {
	selected := maps.Clone(a)
	maps.DeleteFunc(selected, func(question, _ string) bool {
		return !slices.ContainsFunc(jobs, func(job string) bool { return strings.Contains(question, job) })
	})
	return selected
}

var refusal = regexp.MustCompile(`^(exit )?status \d+:`)

// oldAnswers asks the release, and returns what today's programs must answer.
func (o *observatory) oldAnswers(questions []string) answers {
	all := answers{}
	for _, question := range questions {
		all[question] = o.ask(question)
		if refusal.MatchString(all[question]) && !strings.HasPrefix(question, mayFail) {
			o.Errorf("the release refuses %s, so the question compares nothing: %s", question, all[question])
		}
		// The releases gave this column of PROV-VOTABLE a UCD that is not valid.
		all[question] = strings.ReplaceAll(all[question], `ucd="meta.table"`, `ucd="meta.id;meta.table"`)
		if o.release.Version() == "a8c13768" {
			all[question] = withoutCoordinatorVersion(all[question])
		}
	}
	return all
}

// coordinatorVersion matches the version of a program in each format of provenance. The coordinator's comes first.
var coordinatorVersion = regexp.MustCompile(strings.ReplaceAll(strings.Join([]string{
	`,"fed:softwareVersion":"@V"`,
	`,"fed:softwareVersion":\[\{"@value":"@V"\}\]`,
	`, fed:softwareVersion="@V"`,
	`<fed:softwareVersion>@V</fed:softwareVersion>`,
	`<TR>.*<TD>fed:softwareVersion</TD><TD>@V</TD>.*\n`,
	` ;\n +fed:softwareVersion "@V"`,
}, "|"), "@V", "a8c13768"))

// withoutCoordinatorVersion makes the one change that is allowed. The first release did not store its version with a
// job, so the provenance of its jobs names none.
func withoutCoordinatorVersion(answer string) string {
	if at := coordinatorVersion.FindStringIndex(answer); at != nil {
		return answer[:at[0]] + answer[at[1]:]
	}
	return strings.Replace(answer, `"consort a8c13768"`, `"consort"`, 1) // in an RO-Crate
}

var usedBytes = regexp.MustCompile(`"usedBytes": ?(\d+)`)

// chargeSeriesOnce applies the migration of quotas to the answers of the first release. That release has charged the
// series of sunspots to ada for both jobs that use it.
func (o *observatory) chargeSeriesOnce(a answers) {
	series, err := os.Stat(sunspots)
	o.must(err)
	for _, question := range []string{"/api/v1/account", "ada usage -o json"} {
		match := usedBytes.FindStringSubmatch(a[question])
		if match == nil {
			o.Fatalf("%s gives %s, want the used bytes", question, a[question])
		}
		used, err := strconv.ParseInt(match[1], 10, 64)
		o.must(err)
		a[question] = strings.Replace(a[question], match[0], fmt.Sprintf(`"usedBytes":%d`, used-series.Size()), 1)
	}
}

// wantAnswers waits until all answers are the old ones. Some need the first reports of the sites.
func (o *observatory) wantAnswers(want answers) {
	o.Helper()
	// Asking everything can take all the time of a wait. So only what differed is asked again, after the sites are back.
	open := maps.Clone(want)
	maps.DeleteFunc(open, func(question, answer string) bool { return answerDiff(answer, o.ask(question)) == "" })
	eventually(o, "the answers are those of the release", func() error {
		if found := o.differences(open); len(found) > 0 {
			return fmt.Errorf("%d of %d differ:\n%.20000s", len(found), len(want), strings.Join(found, "\n"))
		}
		return nil
	})
}

func (o *observatory) differences(want answers) (found []string) {
	for _, question := range slices.Sorted(maps.Keys(want)) {
		if diff := answerDiff(want[question], o.ask(question)); diff != "" {
			found = append(found, fmt.Sprintf("%s (-release +today):\n%s", question, diff))
		}
	}
	return found
}

// descriptors matches the service descriptors of a list of files, and the ID by which they refer to its column.
var descriptors = regexp.MustCompile(`(?s)\n<RESOURCE type="meta" utype="adhoc:service".*?</RESOURCE>\n| ID="url"`)

// answerDiff compares two answers. Objects of the JSON API may get new fields, and lists of files service descriptors.
func answerDiff(before, after string) string {
	if before == after {
		return ""
	}
	before, after = descriptors.ReplaceAllString(before, ""), descriptors.ReplaceAllString(after, "")
	after = withoutAdditions(before, after)
	var old, today any
	if strings.Contains(before, `"prov:`) || // provenance must stay exactly as it is
		json.Unmarshal([]byte(before), &old) != nil || json.Unmarshal([]byte(after), &today) != nil {
		return cmp.Diff(before, after)
	}
	dropNewFields(old, today)
	return cmp.Diff(old, today)
}

// additions match what a released answer may have got since: the last result of a job for clients of TAP, the error of
// a job that was stopped at its time limit, and in a crate the media type of a file.
var (
	tapResult    = regexp.MustCompile(`<uws:result id="result" [^<>]*/></uws:results>`)
	errorSummary = regexp.MustCompile(`<uws:errorSummary.*</uws:errorSummary>`)
	mediaType    = regexp.MustCompile(`^ *"encodingFormat": "[^"]*",\n$`)
)

func withoutAdditions(before, after string) string {
	if !tapResult.MatchString(before) {
		after = tapResult.ReplaceAllString(after, "</uws:results>")
	}
	if strings.Contains(before, "<uws:phase>ABORTED<") && !errorSummary.MatchString(before) {
		after = errorSummary.ReplaceAllString(after, "")
	}

	var kept strings.Builder
	for line := range strings.Lines(after) {
		if !mediaType.MatchString(line) || strings.HasPrefix(before[min(kept.Len(), len(before)):], line) {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

func dropNewFields(old, today any) {
	switch today := today.(type) {
	case map[string]any:
		old, _ := old.(map[string]any)
		for name := range today {
			if _, known := old[name]; !known {
				delete(today, name)
			}
			dropNewFields(old[name], today[name])
		}
	case []any:
		old, _ := old.([]any)
		for i := range min(len(old), len(today)) {
			dropNewFields(old[i], today[i])
		}
	}
}

func TestAnswerDiff(t *testing.T) {
	for _, c := range []struct {
		before, after string
		same          bool
	}{
		{`{"a":[{"b":1}]}`, `{"a":[{"b":1,"c":2}],"d":3}`, true},
		{`{"a":[{"b":1}]}`, `{"a":[{"c":1}]}`, false},
		{`{"a":[{"b":1}]}`, `{"a":[{"b":2}]}`, false},
		{`{"a":[1]}`, `{"a":[1,2]}`, false},
		{`{"a":1}`, `{"a":{"b":1}}`, false},
		{`{"a":1}`, `status 404: {"a":1}`, false},
		{`{"prov:role":1}`, `{"prov:role":1,"b":2}`, false},
		{`<a/>`, `<a b="1"/>`, false},
		{`<a/></uws:results>`, `<a/><uws:result id="result" size="1"/></uws:results>`, true},
		{`<a/></uws:results>`, `<uws:result id="result" size="1"/><a/></uws:results>`, false},
		{"a\nb", "a\n \"encodingFormat\": \"x\",\nb", true},
		{"a\n \"encodingFormat\": \"x\",\nb", "a\n \"encodingFormat\": \"y\",\nb", false},
		{`<a/><b/>`, "<a ID=\"url\"/>\n<RESOURCE type=\"meta\" utype=\"adhoc:service\">\n</RESOURCE>\n<b/>", true},
		{`<a/><b/>`, "<a/>\n<RESOURCE type=\"results\">\n</RESOURCE>\n<b/>", false},
	} {
		if diff := answerDiff(c.before, c.after); (diff == "") != c.same {
			t.Errorf("%s and %s: the difference is %q, want same = %t", c.before, c.after, diff, c.same)
		}
	}
}

// volatile matches what differs between two answers of the same program.
var volatile = regexp.MustCompile(`"requestId":"\w+"`)

func (o *observatory) ask(question string) string {
	var answer string
	question = strings.TrimPrefix(question, mayFail)
	switch words := strings.Fields(question); words[0] {
	case "ada":
		answer = o.output("", words[1:]...)
	case "bob":
		answer = o.output(bobToken, words[1:]...)
	case "operator":
		answer = o.output(operatorToken, words[1:]...)
	case "link":
		answer = o.followLink(words[1])
	default:
		answer = o.get(question)
	}
	return volatile.ReplaceAllString(answer, "")
}

// output returns what a command prints for scripts, and its exit status unless that is 0.
func (o *observatory) output(token string, args ...string) string {
	out, err := o.run(token, "", args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Sprintf("exit status %d: %s", exit.ExitCode(), out)
	}
	o.must(err)
	return out
}

// get reads a path as ada.
func (o *observatory) get(path string) string {
	request, err := http.NewRequest(http.MethodGet, o.server+path, nil)
	o.must(err)
	request.Header.Set("Authorization", "Bearer "+o.adaToken)
	return o.send(o.world.http, request)
}

// followLink opens the link to a shared job as a browser without a login does, and returns the job's summary.
func (o *observatory) followLink(link string) (answer string) {
	cookies, err := cookiejar.New(nil)
	o.must(err)
	browser := &http.Client{Transport: o.world.http.Transport, Jar: cookies, Timeout: time.Minute}
	page, _, _ := strings.Cut(link, "/open?")
	for _, url := range []string{link, strings.Replace(page, "/jobs/", "/rest/periodogram/", 1) + "/results/summary"} {
		request, err := http.NewRequest(http.MethodGet, url, nil)
		o.must(err)
		answer = o.send(browser, request)
	}
	return answer
}

// send returns the body of an answer, after its status unless that is 200. Of an RO-Crate, it returns the metadata.
func (o *observatory) send(client *http.Client, request *http.Request) string {
	status, body := o.exchange(client, request)
	if status != http.StatusOK {
		return fmt.Sprintf("status %d: %s", status, body)
	}
	if crate, err := zip.NewReader(bytes.NewReader(body), int64(len(body))); err == nil {
		return o.crateMetadata(crate)
	}
	return string(body)
}

func (o *observatory) exchange(client *http.Client, request *http.Request) (status int, body []byte) {
	response, err := client.Do(request.WithContext(o.Context()))
	o.must(err)
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	o.must(err)
	return response.StatusCode, body
}

// crateMetadata leaves out size and hash of the crate's copies of the provenance, which other questions compare.
func (o *observatory) crateMetadata(crate fs.FS) string {
	var metadata struct {
		Context any              `json:"@context"`
		Graph   []map[string]any `json:"@graph"`
	}
	text, err := fs.ReadFile(crate, "ro-crate-metadata.json")
	o.must(errors.Join(err, json.Unmarshal(text, &metadata)))
	for _, entity := range metadata.Graph {
		if id, _ := entity["@id"].(string); strings.HasPrefix(id, "provenance/prov.") {
			delete(entity, "contentSize")
			delete(entity, "sha256")
		}
	}
	text, err = json.MarshalIndent(metadata, "", " ")
	o.must(err)
	return "RO-Crate " + string(text)
}
