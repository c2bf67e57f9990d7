package worldtest

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
	"consort/shared/uws"
)

const (
	loginPassword  = "a long sentence about nebulae"
	idempotencyKey = "night-42"
	note           = "uploaded before the upgrade\n"

	// firstArchiving is how long a coordinator must have run before it archives a job.
	firstArchiving = 3 * time.Minute
)

// stored are the jobs that a release has left: at least one in each phase, but ARCHIVED only with -soak.
type stored struct {
	draft, queued, suspended, held   string
	running                          [2]string
	completed, chained, many, reused string
	failed, aborted, deleted         string
	expiring                         string // archived with -soak, and otherwise completed
	link                             string // lets everybody read the completed job
}

// fill lets the release store something of every kind.
func (o *observatory) fill() *stored {
	o.addUsers()
	o.publish()
	o.slurm = slurmtest.Start(o, slurmtest.Options{Nodes: 1, NoAccounting: true})
	o.addSite("local", "local")
	o.addSite("meudon", "slurm", o.slurm.Enter()...)

	s := &stored{}
	o.addEndedJobs(s)
	o.addOpenJobs(s)
	o.asAda("job", "share", s.completed, "--user", "bob", "--group", "radio")
	s.link = o.field(o.asAda("job", "share", s.completed, "--link", "-o", "json"), "url")
	o.asAda("prov", "retract", s.chained+"/plot", "--reason", "wrong period", "--yes")

	if testenv.SoakTier() {
		o.expire(s.expiring)
	}
	return s
}

// expire waits until a job of probe is archived, which takes minutes.
func (o *observatory) expire(job string) {
	ada := (&world{url: o.url, token: o.adaToken, http: o.world.http}).userIn(o.T)
	ada.post("/rest/probe/"+job+"/destruction", "DESTRUCTION", time.Now().Add(time.Minute).UTC().Format(time.RFC3339))
	eventuallyWithin(o, firstArchiving+waitLimit, "the release has archived a job", func() error {
		return o.checkPhase(job, uws.Archived)
	})
}

func (o *observatory) addUsers() {
	o.asOperator("group", "add", "radio", "--title", "Radio astronomy", "--max-jobs", "50", "--share", "3")
	o.asOperator("user", "add", "ada", "--full-name", "Ada", "--group", "radio", "--role", "author", "--max-size", "1GB")
	o.asOperator("user", "add", "former")
	o.asOperator("user", "set", "former", "--disabled")
	o.adaToken = o.field(o.asOperator("token", "add", "--user", "ada", "-o", "json"), "token")

	link, err := url.Parse(o.field(o.asOperator("user", "invite", "ada", "-o", "json"), "link"))
	o.must(err)
	form := url.Values{"key": {link.Query().Get("key")}, "password": {loginPassword}, "again": {loginPassword}}
	request, err := http.NewRequest(http.MethodPost, o.url+link.Path, strings.NewReader(form.Encode()))
	o.must(err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Origin", o.url)
	o.send(o.world.http, request)
	o.logIn()
}

func (o *observatory) logIn() {
	_, err := o.run("", loginPassword+"\n", "login", o.url, "--password", "--user", "ada")
	o.must(err)
}

// publish publishes gate, and leaves another code in each state that a version can have.
func (o *observatory) publish() {
	codes := &world{definitions: filepath.Join(o.dir, "codes"), startLog: o.startLog}
	codes.addDefinitions(o, "testdata/release")
	o.asAda("definition", "publish", "codes/gate")
	o.asOperator("access", "set", "definition", "gate", "--group", "radio")

	for _, name := range []string{"drafted", "deprecated", "withdrawn"} {
		o.asAda("definition", "init", name)
	}
	o.asAda("definition", "publish", "drafted", "--draft")
	o.asAda("definition", "publish", "deprecated")
	o.asAda("definition", "deprecate", "deprecated@1.0.0", "--reason", "too slow")
	o.asAda("definition", "publish", "withdrawn")
	o.asAda("definition", "withdraw", "withdrawn@1.0.0", "--reason", "wrong units")
}

func (o *observatory) addEndedJobs(s *stored) {
	s.expiring = o.submitAt("local", "probe", "--wait")
	s.completed = o.submitPeriodogram("--wait", "--key", idempotencyKey)
	s.reused = o.submitPeriodogram("--wait", "--reuse", "--label", "étoile")
	s.chained = o.submitAt("meudon", "fold", "--wait", "-p", "period=11", "-f", "series=consort:"+s.completed+"/cleaned")
	s.many = o.submitAt("local", "many", "--wait", "-p", "n=400", "-p", "size=3000") // a manifest of two parts
	s.failed = o.submitAt("local", "probe", "-p", "fail=true")
	o.wantPhase(s.failed, uws.Error)

	s.aborted = o.startGate("local")
	o.asAda("job", "abort", s.aborted)
	s.deleted = o.submitAt("local", "probe", "--wait")
	o.asAda("job", "rm", s.deleted)
	eventually(o, "the site has reported the end of the aborted job", func() error {
		return o.checkJob(s.aborted, `"state":"cancelled"`)
	})
}

func (o *observatory) addOpenJobs(s *stored) {
	unlucky := o.addSite("unlucky", "local")
	s.held = o.startGate("unlucky")
	unlucky.agent.stop()
	o.must(os.RemoveAll(filepath.Join(unlucky.dir, "state"))) // its journal and its work folder
	o.startSite(unlucky, o.old)
	o.wantPhase(s.held, uws.Held)
	o.open(s.held)

	s.running = [2]string{o.startGate("local"), o.startGate("local")}
	s.suspended = o.startGate("meudon")
	o.slurm.Run("scontrol", "suspend", o.batchID(s.suspended))
	o.wantPhase(s.suspended, uws.Suspended)

	o.asOperator("site", "drain", "meudon")
	s.queued = o.submitAt("meudon", "gate", "--priority", "3")
	o.wantPhase(s.queued, uws.Queued)

	writeFile(o, filepath.Join(o.dir, "note.txt"), note)
	s.draft = o.submitAt("local", "gate", "--draft", "-p", "password="+password, "-f", "note=@note.txt")
	o.wantPhase(s.draft, uws.Pending)
}
