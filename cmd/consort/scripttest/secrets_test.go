package scripttest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"consort/coordinator/coordtest"
	"consort/shared/rocrate"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const secretValues = "export PW=qZxaaLmNwPbT KEY=second-value PIN=12345; "

// secretsOf returns what a caller learns of the secrets in the study of a job or sweep.
func (u *user) secretsOf(token, id string) map[string]userapi.JobSecrets {
	u.Helper()
	client, err := userapi.New(userapi.Config{Server: u.ok("echo $CONSORT_SERVER"), Token: token})
	if err != nil {
		u.Fatal(err)
	}
	defer client.Close()
	lines, err := os.Create(filepath.Join(u.TempDir(), "lines"))
	if err != nil {
		u.Fatal(err)
	}
	defer lines.Close()

	if err := client.QueryStudyJobs(u.Context(), userapi.StudyQuery{IDs: []string{id}, Secrets: true}, lines); err != nil {
		u.Fatal(err)
	}
	s, err := rocrate.FromServer(lines)
	if err != nil {
		u.Fatal(err)
	}
	return s.Secrets
}

// wantSecrets compares the findings about a job. found has the secrets by the contents of the files.
func (u *user) wantSecrets(got userapi.JobSecrets, searched string, found map[string]string) {
	u.Helper()
	want := userapi.JobSecrets{Job: got.Job, Searched: strings.Fields(searched), Found: map[string]string{}}
	for content, name := range found {
		want.Found[fmt.Sprintf("%x", sha256.Sum256([]byte(content)))] = name
	}
	slices.Sort(got.Searched)
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		u.Errorf("the findings about job %q differ (-want +got):\n%s", got.Job, diff)
	}
}

func TestSecretsInOutputs(t *testing.T) {
	testenv.Need(t, "curl")
	f := newFederation(t)
	alice := f.alice
	f.allow("--scripts --key " + alice.ok("consort key"))
	alice.until("consort run --dry-run true")

	// The value in "large" lies across the border of any buffer whose size divides 4 MiB.
	job := alice.ok(secretValues + `cat >a.sh <<-'END'
		mkdir dir; echo clean >fig.txt; echo $PIN >pin; echo "login $PW" | tee dir/a >dir/b; echo "key $KEY" >&2
		{ head -c 4194300 /dev/zero; echo $KEY; } >large; echo "{\"pw\": \"$PW\"}" >values.json
	END
	consort -q run --detach --secret PW --secret KEY --secret PIN a.sh`)
	alice.ok("consort run --attach " + job + "; consort prov verify " + job)
	alice.wantSecrets(alice.secretsOf(coordtest.Alice, job)[job], "KEY PW", map[string]string{
		"login qZxaaLmNwPbT\n": "PW", `{"pw": "qZxaaLmNwPbT"}` + "\n": "PW", "key second-value\n": "KEY",
		string(make([]byte, 4194300)) + "second-value\n": "KEY",
	})
	f.checkSecretsArePrivate(job)

	failed := alice.ok(secretValues + `consort -q run --detach --secret PW sh -c 'echo $PW >left; echo "bad $PW"; exit 3'`)
	alice.want(3, "consort run --attach "+failed)
	alice.wantSecrets(alice.secretsOf(coordtest.Alice, failed)[failed], "PW",
		map[string]string{"qZxaaLmNwPbT\n": "PW", "bad qZxaaLmNwPbT\n": "PW"})

	alice.ok(secretValues + `consort run --name s --each n=1,2 --secret PW sh -c 'echo $0 $PW | cut -d" " -f$0 >out' {n}`)
	var found []int
	for _, row := range alice.secretsOf(coordtest.Alice, "sweep:s") {
		found = append(found, len(row.Found))
	}
	if slices.Sort(found); !slices.Equal(found, []int{0, 1}) {
		t.Errorf("the searched rows have %v files with a secret, want one row without and one with such a file", found)
	}

	short := alice.ok(secretValues + `consort -q run --detach --secret PIN sh -c 'echo $PIN >pin2'`)
	alice.ok("consort run --attach " + short)
	if got := alice.secretsOf(coordtest.Alice, short); len(got) > 0 {
		t.Errorf("with a short secret, got %+v, want that the job was not searched", got)
	}
}

func (f *federation) checkSecretsArePrivate(job string) {
	t := f.alice
	t.ok("consort job share " + job + " --user bob")
	for _, token := range []string{coordtest.Bob, coordtest.Operator} {
		if got := t.secretsOf(token, job); len(got) > 0 {
			t.Errorf("another reader gets %+v, want nothing", got)
		}
	}

	link := t.ok("consort job share " + job + " --link 2>/dev/null")
	study := `"$CONSORT_SERVER/api/v1/provenance/study/jobs?secrets=true&id=` + job + `"`
	f.anonymous.ok("curl -fsSLc jar '"+link+"'; curl -sb jar "+study+"; curl -s "+study, "a.sh", "!searched")

	// Not even the owner gets a mark in a document that can be passed on.
	uws, api := f.View(job).URL, "/api/v1/jobs/"+job
	for _, path := range []string{
		uws, uws + "/results", uws + "/provjson", api, api + "/provenance", "/jobs/" + job,
		"/api/v1/provenance/study/jobs?id=" + job,
	} {
		answer := f.Do(coordtest.Request{Method: "GET", Path: path, Token: coordtest.Alice})
		text := bytes.ReplaceAll(answer.Body, []byte(`\"`), []byte(`"`)) // the signed fragment is a string
		for _, mark := range []string{`"searched"`, `"marked"`, `"secret":"`, `"secret": "`} {
			if answer.Status != 200 || bytes.Contains(text, []byte(mark)) {
				t.Errorf("%s: got status %d and this text, want 200 and no %s:\n%s", path, answer.Status, mark, text)
			}
		}
	}
}

func TestSecretsAfterRestartAndInParts(t *testing.T) {
	t.Parallel()
	u := newSiteOwner(t)
	u.enrolOwnSite("--batch local")
	u.startOwnSite("sh -c 'CONSORT_FAILPOINT=agent-after-seal " + runOwnAgent + "; touch ~/died; exec " + runOwnAgent + "'")
	token := u.ok("echo $CONSORT_TOKEN")

	job := u.ok(secretValues + `consort -q run --detach --memory 100MiB --secret PW sh -c 'echo $PW >out'`)
	u.ok("consort run --attach " + job + "; test -e ~/died")
	u.wantSecrets(u.secretsOf(token, job)[job], "PW", map[string]string{"qZxaaLmNwPbT\n": "PW"})

	job = u.ok(secretValues + inParts + `-q --detach --secret PW --checkpoint state sh -c \
		'test -e state && exit; echo "first $PW"; echo "state $PW" >state; exec sleep 600'`)
	u.ok("consort run --attach "+job, "part 2 starts")
	u.wantSecrets(u.secretsOf(token, job)[job], "PW",
		map[string]string{"first qZxaaLmNwPbT\n": "PW", "state qZxaaLmNwPbT\n": "PW"})
}
