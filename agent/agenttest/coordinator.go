// Package agenttest is a small coordinator for tests of the agent. It has the site API over HTTP, an SFTP server for
// outputs, and faults that a test can request. It checks the agent's messages, and stores everything in memory and in
// a temporary folder. It does not behave like the scheduler of the real coordinators.
package agenttest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Names that every coordinator of this package uses.
const (
	Site    = "testsite"
	Cluster = "c-test"
	Token   = "one-time-token"
)

// Job is a job with its only attempt, as stored by the coordinator.
type Job struct {
	Lease       siteapi.Lease
	Phase       string // QUEUED, EXECUTING, COMPLETED, ERROR, ABORTED
	Reported    string // state in the last progress report
	Work        string // the agent's work folder when the attempt was leased
	EndReported bool   // the agent has reported the end
	Class       string // of a failure
	Message     string
	Returned    string // why the agent returned the lease
	Moved       bool   // it returned the lease for a move

	Elsewhere bool // the agent does not have the work folder of the attempt

	Confirmed   bool                // the agent may run the attempt
	KeepAttempt bool                // the agent must not forget the attempt yet
	TakenBack   bool                // the lease will not be confirmed
	Recalled    bool                // the agent is asked to return the lease
	Moving      bool                // likewise, because another site can start the job
	Secrets     []siteapi.Parameter // with their values

	Facts    siteapi.Facts
	Parts    map[int][]siteapi.ManifestFile
	Logs     map[string][]byte
	Live     map[string][]byte
	Watched  bool
	Fragment *siteapi.FragmentPayload
	Stale    bool                    // answer all messages about the attempt with 409
	Commits  int                     // number of commit messages
	Sealed   map[string]siteapi.File // by path; nil: the attempt takes uploads
	final    []byte
}

// manifest checks the hash of the manifest in a last message.
func (j *Job) manifest(parts int, hash string) error {
	var all [][]siteapi.ManifestFile
	for i := range parts {
		all = append(all, j.Parts[i])
	}
	if siteapi.ManifestHash(all) != hash {
		return errors.New("the manifest's hash is wrong")
	}
	return nil
}

// Fault is what happens to one request.
type Fault int

// The faults.
const (
	None          Fault = iota
	Refuse              // 503 busy; the request has no effect
	LoseAnswer          // the request is handled, but the connection is closed before the answer
	RefuseForGood       // answer 400
	Cut                 // the connection is closed; the request has no effect
	TooLarge            // answer 413
)

// Coordinator is a running coordinator.
type Coordinator struct {
	Site string // a test can change it before the enrolment
	URL  string
	SFTP siteapi.SFTP

	t      testing.TB
	dir    string // uploads
	server *httptest.Server

	mu        sync.Mutex
	changed   chan struct{} // closed and replaced at every change
	fault     func(*http.Request) Fault
	key       ed25519.PublicKey
	jobs      map[siteapi.AttemptRef]*Job
	contents  map[string][]byte
	fragments map[uint64][]byte
	polls     []siteapi.PollRequest
	requests  []string
}

// New starts a coordinator that runs until the test ends.
func New(t testing.TB) *Coordinator {
	t.Helper()
	c := &Coordinator{
		t: t, dir: t.TempDir(), changed: make(chan struct{}), jobs: map[siteapi.AttemptRef]*Job{},
		contents: map[string][]byte{}, fragments: map[uint64][]byte{}, Site: Site,
	}
	server := httptest.NewServer(c.handler())
	c.URL, c.server = server.URL, server
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	c.serveSFTP()
	return c
}

// SetFault sets the function that returns the fault for each request; nil: no faults.
func (c *Coordinator) SetFault(fault func(*http.Request) Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = fault
}

// Trust enrols a site's key without a token.
func (c *Coordinator) Trust(key ed25519.PublicKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.key = key
}

// Content stores bytes that agents may fetch, and returns their SHA-256.
func (c *Coordinator) Content(data []byte) string {
	sum := sha256.Sum256(data)
	sha := hex.EncodeToString(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contents[sha] = data
	return sha
}

// Lease returns a lease for a definition with the given files.
func (c *Coordinator) Lease(files map[string]string, parameters ...siteapi.Parameter) siteapi.Lease {
	c.t.Helper()
	contents := map[string][]byte{}
	for name, text := range files {
		contents[name] = []byte(text)
	}
	b, err := definition.FromFiles(contents)
	if err != nil {
		c.t.Fatal(err)
	}
	now := time.Now().UTC()
	d := siteapi.Definition{Name: b.Definition.Name, Version: b.Definition.Version, Digest: b.Digest}
	for _, f := range b.Files {
		c.Content(f.Data)
		d.Files = append(d.Files, siteapi.File{Path: f.Path, SHA256: f.SHA256, Size: f.Size})
	}
	return siteapi.Lease{
		Job: ids.NewJob(now), Epoch: 1, Owner: "ada", Definition: d, Parameters: parameters,
		Resources: siteapi.Resources{Nodes: 1, Tasks: 1, Cores: 1, MemoryBytes: 1 << 20}, RunLimitSeconds: 600,
		Created: now, MaxFiles: 1000, MaxBytes: 1 << 30,
	}
}

// Queue offers a lease to the next poll.
func (c *Coordinator) Queue(lease siteapi.Lease) siteapi.AttemptRef {
	c.t.Helper()
	return c.QueueAs(lease, func(*Job) {})
}

// QueueAs changes a job and offers its lease to the next poll.
func (c *Coordinator) QueueAs(lease siteapi.Lease, how func(*Job)) siteapi.AttemptRef {
	c.t.Helper()
	ref := siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch}
	if err := os.MkdirAll(filepath.Join(c.dir, lease.Job, strconv.FormatUint(lease.Epoch, 10)), 0o700); err != nil {
		c.t.Fatal(err)
	}
	c.change(func() {
		j := &Job{
			Lease: lease, Phase: "QUEUED", Parts: map[int][]siteapi.ManifestFile{}, Logs: map[string][]byte{},
			Live: map[string][]byte{},
		}
		how(j)
		c.jobs[ref] = j
	})
	return ref
}

// Restore returns the coordinator to a backup from the time when the code ran: it has neither the end of the attempt
// nor its files.
func (c *Coordinator) Restore(ref siteapi.AttemptRef) {
	c.t.Helper()
	c.LoseFiles(ref)
	c.Change(ref, func(j *Job) {
		j.Phase, j.EndReported, j.final, j.Fragment = "EXECUTING", false, nil, nil
		j.Class, j.Message = "", ""
		clear(j.Parts)
		clear(j.Logs)
	})
}

// LoseFiles removes the uploaded outputs of an attempt.
func (c *Coordinator) LoseFiles(ref siteapi.AttemptRef) {
	c.t.Helper()
	dir := c.local(ref, "")
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		c.t.Error(err)
	}
	c.Change(ref, func(j *Job) { j.Sealed = nil })
}

// CutConnections closes the connections of all requests that are not answered yet.
func (c *Coordinator) CutConnections() { c.server.CloseClientConnections() }

// Change changes a job.
func (c *Coordinator) Change(ref siteapi.AttemptRef, how func(*Job)) {
	c.change(func() { how(c.jobs[ref]) })
}

func (c *Coordinator) change(how func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	how()
	close(c.changed)
	c.changed = make(chan struct{})
}

// Job returns a copy of a job.
func (c *Coordinator) Job(ref siteapi.AttemptRef) Job {
	c.mu.Lock()
	defer c.mu.Unlock()
	j := *c.jobs[ref]
	j.Parts, j.Logs, j.Live = maps.Clone(j.Parts), maps.Clone(j.Logs), maps.Clone(j.Live)
	return j
}

// Output returns the bytes of a sealed output.
func (c *Coordinator) Output(ref siteapi.AttemptRef, path string) []byte {
	c.t.Helper()
	data, err := os.ReadFile(filepath.Join(c.dir, ref.Job, strconv.FormatUint(ref.Epoch, 10), path))
	if err != nil {
		c.t.Fatal(err)
	}
	return data
}

// Polls returns the polls so far.
func (c *Coordinator) Polls() []siteapi.PollRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.polls)
}

// Requests returns method and path of the requests so far.
func (c *Coordinator) Requests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.requests)
}

// Wait waits until a job satisfies a condition, and returns it. The condition may use other data, too.
func (c *Coordinator) Wait(ref siteapi.AttemptRef, what string, want func(Job) bool) Job {
	c.t.Helper()
	deadline := time.NewTimer(time.Minute)
	defer deadline.Stop()
	tick := time.NewTicker(20 * time.Millisecond) // for conditions that do not depend on requests
	defer tick.Stop()
	for {
		c.mu.Lock()
		changed := c.changed
		c.mu.Unlock()
		j := c.Job(ref)
		if want(j) {
			return j
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-deadline.C:
			c.t.Fatalf("waiting for %s: %s is %s (over %v) %s %s", what, ref.Job, j.Phase, j.EndReported, j.Class, j.Message)
		}
	}
}

// WaitPhase waits for a phase and for the agent's last message.
func (c *Coordinator) WaitPhase(ref siteapi.AttemptRef, phase string) Job {
	c.t.Helper()
	return c.Wait(ref, phase, func(j Job) bool { return j.EndReported && j.Phase == phase })
}

// WaitForgotten waits for a poll that started after the call and does not list the attempt.
func (c *Coordinator) WaitForgotten(ref siteapi.AttemptRef) {
	c.t.Helper()
	named := func() bool {
		polls := c.Polls()
		if len(polls) == 0 {
			return true
		}
		return slices.ContainsFunc(polls[len(polls)-1].Attempts, func(i siteapi.AttemptInfo) bool {
			return i.Job == ref.Job && i.Epoch == ref.Epoch
		})
	}
	c.Wait(ref, "forgotten", func(Job) bool { return !named() })
}

func (c *Coordinator) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+siteapi.EnrolPath, c.enrol)
	mux.HandleFunc("POST "+siteapi.PollPath, c.authenticated(c.poll))
	mux.HandleFunc("POST "+siteapi.ConfirmPath, c.authenticated(c.confirm))
	base := "/sites/v1/attempts/{job}/{epoch}"
	mux.HandleFunc("GET "+base+"/content/{sha}", c.authenticated(c.attempt(c.content)))
	mux.HandleFunc("PUT "+base+"/logs/{stream}", c.authenticated(c.attempt(c.putLog)))
	mux.HandleFunc("POST "+base+"/logs/{stream}/live", c.authenticated(c.attempt(c.live)))
	mux.HandleFunc("GET "+base+"/secrets", c.authenticated(c.attempt(c.secrets)))
	mux.HandleFunc("POST "+base+"/credentials", c.authenticated(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(siteapi.Credential{}) // users have none
	}))
	mux.HandleFunc("POST "+base+"/return", c.authenticated(c.attempt(c.returnLease)))
	mux.HandleFunc("POST "+base+"/report", c.authenticated(c.attempt(c.report)))
	mux.HandleFunc("POST "+base+"/offsets", c.authenticated(c.attempt(c.offsets)))
	mux.HandleFunc("POST "+base+"/seal", c.authenticated(c.attempt(c.seal)))
	mux.HandleFunc("POST "+base+"/manifest", c.authenticated(c.attempt(c.manifest)))
	mux.HandleFunc("POST "+base+"/commit", c.authenticated(c.attempt(c.commit)))
	mux.HandleFunc("POST "+base+"/fail", c.authenticated(c.attempt(c.fail)))
	mux.HandleFunc("POST "+base+"/close", c.authenticated(c.attempt(c.close)))
	c.addAdministratorRoutes(mux)
	return c.withFaults(mux)
}

// withFaults applies the faults of SetFault.
func (c *Coordinator) withFaults(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		fault := c.fault
		c.requests = append(c.requests, r.Method+" "+r.URL.Path)
		c.mu.Unlock()
		what := None
		if fault != nil {
			what = fault(r)
		}
		switch what {
		case Refuse:
			refuse(w, http.StatusServiceUnavailable, siteapi.CodeBusy, "as the test wants")
		case RefuseForGood:
			refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, "as the test wants")
		case TooLarge:
			refuse(w, http.StatusRequestEntityTooLarge, "too-large", "as the test wants")
		case Cut:
			panic(http.ErrAbortHandler)
		case LoseAnswer:
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(siteapi.Error{Code: code, Message: message})
}

func answer(w http.ResponseWriter, v any) { _ = json.NewEncoder(w).Encode(v) }

func (c *Coordinator) enrol(w http.ResponseWriter, r *http.Request) {
	var req siteapi.EnrolRequest
	if json.NewDecoder(r.Body).Decode(&req) != nil || req.Token != Token {
		refuse(w, http.StatusForbidden, siteapi.CodeRefused, "the token is wrong, used or expired")
		return
	}
	c.Trust(req.PublicKey)
	answer(w, siteapi.Enrolment{
		Protocol: siteapi.Protocol, Site: c.Site, ClusterID: Cluster, SFTP: []siteapi.SFTP{c.SFTP}, Time: time.Now().UTC(),
	})
}

// authenticated accepts only requests that the enrolled site has signed.
func (c *Coordinator) authenticated(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		token, _ := bytes.CutPrefix([]byte(r.Header.Get("Authorization")), []byte("Bearer "))
		site, err := siteapi.VerifyToken(string(token), Cluster, time.Now(), func(string) (ed25519.PublicKey, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.key, nil
		})
		if err != nil || site != c.Site {
			refuse(w, http.StatusForbidden, siteapi.CodeRevoked, fmt.Sprint(err))
			return
		}
		next(w, r)
	}
}

// afterConfirmation are the calls that an agent must not make before the lease is confirmed.
var afterConfirmation = []string{"report", "return", "seal", "manifest", "commit", "fail"}

type attemptHandler func(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef)

func (c *Coordinator) attempt(next attemptHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		epoch, err := strconv.ParseUint(r.PathValue("epoch"), 10, 64)
		ref := siteapi.AttemptRef{Job: r.PathValue("job"), Epoch: epoch}
		c.mu.Lock()
		j := c.jobs[ref]
		stale := j == nil || j.Stale
		early := j != nil && !j.Confirmed && slices.Contains(afterConfirmation, path.Base(r.URL.Path))
		c.mu.Unlock()
		if early {
			c.t.Errorf("%s came before the lease was confirmed", r.URL.Path)
		}
		if err != nil || stale {
			refuse(w, http.StatusConflict, siteapi.CodeStale, "another attempt is current")
			return
		}
		next(w, r, ref)
	}
}

func (c *Coordinator) poll(w http.ResponseWriter, r *http.Request) {
	var req siteapi.PollRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, err.Error())
		return
	}
	if req.Protocol != siteapi.Protocol || req.Boot == "" || req.WorkFolderID == "" || req.Capabilities.Nodes == 0 {
		c.t.Errorf("a poll lacks what protocol %d wants: %+v", siteapi.Protocol, req)
	}
	c.change(func() { c.polls = append(c.polls, req) })
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(req.Wait)*time.Second)
	defer cancel()
	for {
		c.mu.Lock()
		changed := c.changed
		c.mu.Unlock()
		resp, some := c.compareJobs(&req)
		if some || ctx.Err() != nil {
			answer(w, resp)
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// compareJobs compares an agent's attempts with the jobs, and returns the answer to its poll.
func (c *Coordinator) compareJobs(req *siteapi.PollRequest) (resp *siteapi.PollResponse, some bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resp = &siteapi.PollResponse{SFTP: []siteapi.SFTP{c.SFTP}, Time: time.Now().UTC()}
	has := map[siteapi.AttemptRef]siteapi.AttemptInfo{}
	for _, i := range req.Attempts {
		ref := siteapi.AttemptRef{Job: i.Job, Epoch: i.Epoch}
		has[ref] = i
		j := c.jobs[ref]
		switch {
		case j != nil && j.EndReported && j.KeepAttempt:
		case j == nil || j.Stale || j.EndReported || j.TakenBack:
			resp.Forget = append(resp.Forget, ref)
		case i.Done:
			resp.Repeat = append(resp.Repeat, ref)
		case j.Phase == "ABORTED" && !i.Cancelling:
			resp.Cancel = append(resp.Cancel, ref)
		case j.Recalled && i.Recallable:
			resp.Recall = append(resp.Recall, ref)
		case j.Moving && i.Recallable && i.WaitSeconds > 0:
			resp.Move = append(resp.Move, ref)
		case j.Watched && !i.Watching:
			resp.Watch = append(resp.Watch, ref)
		}
	}
	free := req.Free.Slots
	byJob := func(a, b siteapi.AttemptRef) int { return cmp.Compare(a.Job, b.Job) }
	for _, ref := range slices.SortedFunc(maps.Keys(c.jobs), byJob) {
		j := c.jobs[ref]
		_, known := has[ref]
		if !known && !j.EndReported && !j.Stale && j.Phase == "ABORTED" {
			resp.Cancel = append(resp.Cancel, ref)
		}
		if known || j.EndReported || j.Stale || j.TakenBack || j.Phase == "ABORTED" || !j.Confirmed && free == 0 {
			continue
		}
		lease := j.Lease
		if j.Confirmed {
			lease.Adopt, lease.WorkFolderID = true, j.Work
		} else {
			free--
			j.Work = req.WorkFolderID
		}
		resp.Leases = append(resp.Leases, lease)
	}
	orders := slices.Concat(resp.Cancel, resp.Forget, resp.Repeat, resp.Watch, resp.Recall, resp.Move)
	return resp, len(resp.Leases)+len(orders) > 0
}

func (c *Coordinator) confirm(w http.ResponseWriter, r *http.Request) {
	var req siteapi.ConfirmRequest
	if !decode(w, r, &req) {
		return
	}
	if polls := c.Polls(); len(polls) == 0 || polls[len(polls)-1].Boot != req.Boot {
		refuse(w, http.StatusConflict, siteapi.CodeStale, "another agent of this site polls")
		return
	}
	var resp siteapi.ConfirmResponse
	c.change(func() {
		for _, ref := range req.Attempts {
			if j := c.jobs[ref]; j != nil && !j.Stale && !j.TakenBack && !j.EndReported {
				j.Confirmed = true
				resp.Confirmed = append(resp.Confirmed, ref)
			}
		}
	})
	answer(w, resp)
}

func (c *Coordinator) secrets(w http.ResponseWriter, _ *http.Request, ref siteapi.AttemptRef) {
	answer(w, siteapi.Secrets{Parameters: c.Job(ref).Secrets})
}

func (c *Coordinator) returnLease(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.ReturnRequest
	if !decode(w, r, &req) {
		return
	}
	c.Change(ref, func(j *Job) {
		j.Returned, j.EndReported, j.Phase = req.Reason, true, "QUEUED"
		j.Moved = req.Moved
	})
	answer(w, siteapi.Answer{Phase: "QUEUED"})
}

func (c *Coordinator) content(w http.ResponseWriter, r *http.Request, _ siteapi.AttemptRef) {
	c.mu.Lock()
	data, ok := c.contents[r.PathValue("sha")]
	c.mu.Unlock()
	if !ok {
		refuse(w, http.StatusNotFound, siteapi.CodeInvalid, "no such content")
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
}

func (c *Coordinator) putLog(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, err.Error())
		return
	}
	c.change(func() { c.jobs[ref].Logs[r.PathValue("stream")] = data })
	answer(w, siteapi.StoredLog{SHA256: hash(data), Size: int64(len(data)), Proof: proof(ref, hash(data))})
}

// proof is what an agent must repeat to show that an attempt sent a log.
func proof(ref siteapi.AttemptRef, sha string) string {
	return hash(fmt.Appendf(nil, "%s %d %s", ref.Job, ref.Epoch, sha))
}

func (c *Coordinator) live(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	data, _ := io.ReadAll(r.Body)
	offset, err := strconv.ParseInt(r.URL.Query().Get("offset"), 10, 64)
	var resp siteapi.LiveLogAnswer
	c.change(func() {
		j, stream := c.jobs[ref], r.PathValue("stream")
		if err == nil && offset == int64(len(j.Live[stream])) {
			j.Live[stream] = append(slices.Clip(j.Live[stream]), data...)
		}
		resp = siteapi.LiveLogAnswer{Next: int64(len(j.Live[stream])), Watching: j.Watched}
	})
	answer(w, resp)
}

func (c *Coordinator) report(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.Report
	if !decode(w, r, &req) {
		return
	}
	var resp siteapi.Answer
	c.change(func() {
		j := c.jobs[ref]
		if j.Phase == "QUEUED" && req.State == "running" {
			j.Phase = "EXECUTING"
		}
		j.Facts, j.Reported = req.Facts, req.State
		resp = siteapi.Answer{Phase: j.Phase, Cancel: j.Phase == "ABORTED"}
	})
	answer(w, resp)
}

func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	if err := json.NewDecoder(r.Body).Decode(into); err != nil {
		refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, err.Error())
		return false
	}
	return true
}

func (c *Coordinator) local(ref siteapi.AttemptRef, path string) string {
	return filepath.Join(c.dir, ref.Job, strconv.FormatUint(ref.Epoch, 10), filepath.FromSlash(path))
}

func (c *Coordinator) offsets(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.OffsetRequest
	if !decode(w, r, &req) {
		return
	}
	resp := siteapi.OffsetResponse{Offsets: map[string]int64{}, SHA256: map[string]string{}}
	sealed := c.Job(ref).Sealed
	resp.Sealed = sealed != nil
	for _, p := range req.Paths {
		if f, ok := sealed[p]; ok {
			resp.Offsets[p], resp.SHA256[p] = f.Size, f.SHA256
		}
		if resp.Sealed {
			continue
		}
		if data, err := os.ReadFile(c.local(ref, p)); err == nil {
			resp.Offsets[p], resp.SHA256[p] = int64(len(data)), hash(data)
		}
	}
	answer(w, resp)
}

func (c *Coordinator) seal(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.SealRequest
	if !decode(w, r, &req) {
		return
	}
	var resp siteapi.SealResponse
	sealed := map[string]siteapi.File{}
	for _, f := range req.Files {
		data, err := os.ReadFile(c.local(ref, f.Path))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			resp.Bad = append(resp.Bad, siteapi.BadFile{Path: f.Path, Problem: "missing"})
		case int64(len(data)) != f.Size:
			resp.Bad = append(resp.Bad, siteapi.BadFile{Path: f.Path, Problem: "size"})
		case hash(data) != f.SHA256:
			resp.Bad = append(resp.Bad, siteapi.BadFile{Path: f.Path, Problem: "hash"})
		default:
			sealed[f.Path] = f
		}
	}
	if len(resp.Bad) == 0 {
		c.Change(ref, func(j *Job) { j.Sealed = sealed })
	}
	answer(w, resp)
}

func (c *Coordinator) manifest(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.ManifestPart
	if !decode(w, r, &req) {
		return
	}
	if !c.checkSealed(w, ref, req.Files) {
		return
	}
	c.change(func() { c.jobs[ref].Parts[req.Part] = req.Files })
	answer(w, siteapi.Answer{})
}

// checkSealed reports whether the files are sealed, and refuses the message about them when not.
func (c *Coordinator) checkSealed(w http.ResponseWriter, ref siteapi.AttemptRef, files []siteapi.ManifestFile) bool {
	sealed := c.Job(ref).Sealed
	for _, f := range files {
		if sealed[f.Path].SHA256 != f.SHA256 || sealed[f.Path].Size != f.Size {
			refuse(w, http.StatusConflict, siteapi.CodeIncomplete, f.Path+" is not here")
			return false
		}
	}
	return true
}

// checkManifest is complete for the parts of the manifest that a last message names.
func (c *Coordinator) checkManifest(w http.ResponseWriter, ref siteapi.AttemptRef, parts int) bool {
	known := c.Job(ref).Parts
	if len(known) < parts {
		refuse(w, http.StatusConflict, siteapi.CodeIncomplete, "parts of the manifest are not here")
		return false
	}
	return parts == 0 || c.checkSealed(w, ref, slices.Concat(slices.Collect(maps.Values(known))...))
}

func hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Answering starts a server that answers every request alike, and returns its URL.
func Answering(t testing.TB, status int, message any) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		answer(w, message)
	}))
	t.Cleanup(s.Close)
	return s.URL
}
