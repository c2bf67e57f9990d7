package coordtest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Site is an enrolled site whose requests are sent by the test.
type Site struct {
	node *Node
	t    testing.TB
	key  ed25519.PrivateKey
	siteapi.Enrolment
	// ChangePoll changes each poll before it is sent; nil: nothing.
	ChangePoll func(*siteapi.PollRequest)
	// Clock sets the times in the site's tokens.
	Clock   func() time.Time
	Energy  *siteapi.Energy // for its polls
	Series  string          // for its fragments
	boot    string
	journal []siteapi.AttemptInfo // the attempts of TakeLease, until the coordinator asks to forget them
	number  uint64                // of the last fragment that was signed
	last    string                // SHA-256 of its payload
}

// AddSite adds and enrols a site.
func (n *Node) AddSite(name string) *Site {
	n.t.Helper()
	return n.AddSiteAs(Operator, userapi.AddSite{Name: name})
}

// AddSiteAs is AddSite for the user of a token.
func (n *Node) AddSiteAs(token string, site userapi.AddSite) *Site {
	n.t.Helper()
	body, _ := json.Marshal(site)
	a := n.Do(Request{
		Method: http.MethodPost, Path: "/api/v1/sites", Token: token, Type: "application/json",
		Body: bytes.NewReader(body),
	})
	var invitation userapi.Invitation
	if err := json.Unmarshal(a.Body, &invitation); err != nil || invitation.Token == "" {
		n.t.Fatalf("add site: %d %s", a.Status, a.Text())
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		n.t.Fatal(err)
	}
	s := &Site{node: n, t: n.t, key: private, boot: ids.NewKey(), Clock: time.Now}
	s.call(siteapi.EnrolPath, siteapi.EnrolRequest{
		Protocol: siteapi.Protocol, Token: invitation.Token, PublicKey: public, Site: invitation.Site, Version: "test",
	}, &s.Enrolment)
	return s
}

// UseNode makes the site use another node that has the same data.
func (s *Site) UseNode(n *Node) {
	s.t.Helper()
	s.node, s.t = n, n.t
	s.SFTP = s.Poll(0, 0, s.journal...).SFTP
}

// RestartAgent makes the following requests those of a new agent. The coordinator then refuses the earlier one.
func (s *Site) RestartAgent() { s.boot = ids.NewKey() }

// SetLastFragment makes the next fragment follow one with this number and hash. It returns the values so far.
func (s *Site) SetLastFragment(number uint64, hash string) (uint64, string) {
	s.number, s.last, number, hash = number, hash, s.number, s.last
	return number, hash
}

// Key returns the site's private key.
func (s *Site) Key() ed25519.PrivateKey { return s.key }

// Call posts a message and decodes the answer. It returns any status without failing the test.
func (s *Site) Call(path string, message, answer any) (int, *siteapi.Error) {
	s.t.Helper()
	return decode(s.t, s.Post(path, message), answer)
}

// Post posts a message.
func (s *Site) Post(path string, message any) *Answer {
	s.t.Helper()
	body, err := json.Marshal(message)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.node.Do(Request{
		Method: http.MethodPost, Path: path, Token: s.Token(), Type: "application/json", Body: bytes.NewReader(body),
	})
}

func decode(t testing.TB, a *Answer, answer any) (int, *siteapi.Error) {
	t.Helper()
	if a.Status >= 400 {
		e := new(siteapi.Error)
		if err := json.Unmarshal(a.Body, e); err != nil {
			t.Fatalf("an error that is no JSON: %d %s", a.Status, a.Text())
		}
		return a.Status, e
	}
	if answer != nil {
		if err := json.Unmarshal(a.Body, answer); err != nil {
			t.Fatalf("decode %s: %v", a.Text(), err)
		}
	}
	return a.Status, nil
}

func (s *Site) call(path string, message, answer any) {
	s.t.Helper()
	if status, e := s.Call(path, message, answer); e != nil {
		s.t.Fatalf("%s: %d %s: %s", path, status, e.Code, e.Message)
	}
}

// Token returns a signed bearer token. Before the enrolment it is invalid.
func (s *Site) Token() string {
	if s.Site == "" {
		return "none"
	}
	token, err := siteapi.SignToken(s.key, s.Site, s.ClusterID, s.Clock())
	if err != nil {
		s.t.Fatal(err)
	}
	return token
}

// Poll sends a poll with free slots and the attempts at the site.
func (s *Site) Poll(slots, wait int, at ...siteapi.AttemptInfo) *siteapi.PollResponse {
	s.t.Helper()
	answer := new(siteapi.PollResponse)
	s.call(siteapi.PollPath, s.PollRequest(slots, wait, at...), answer)
	return answer
}

// PollRequest returns the request of Poll, for tests that change it.
func (s *Site) PollRequest(slots, wait int, at ...siteapi.AttemptInfo) siteapi.PollRequest {
	room := siteapi.Capacity{Slots: slots, Cores: slots, MemoryBytes: 64 << 30}
	r := siteapi.PollRequest{
		Protocol: siteapi.Protocol, Boot: s.boot, Version: "test", BatchSystem: "local",
		WorkFolderID: "work", Free: room, Total: room,
		Capabilities: siteapi.Capabilities{ScratchBytes: 1 << 40, Features: siteapi.FeatureLevels(definition.KnownLevel)},
		Accepts:      []siteapi.AcceptRule{{}}, URLs: []string{"https://archive.example/"}, Attempts: at, Wait: wait,
		Energy: s.Energy,
	}
	if s.ChangePoll != nil {
		s.ChangePoll(&r)
	}
	return r
}

// Confirm confirms leases, and returns those that the site keeps.
func (s *Site) Confirm(refs ...siteapi.AttemptRef) []siteapi.AttemptRef {
	s.t.Helper()
	var answer siteapi.ConfirmResponse
	s.call(siteapi.ConfirmPath, siteapi.ConfirmRequest{Boot: s.boot, Attempts: refs}, &answer)
	return answer.Confirmed
}

// TakeLease polls until the site gets a lease, and confirms it.
func (s *Site) TakeLease() *Attempt {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		r := s.Poll(1, 2, s.journal...)
		for _, ref := range r.Forget {
			s.journal = slices.DeleteFunc(s.journal, func(a siteapi.AttemptInfo) bool {
				return a.Job == ref.Job && a.Epoch == ref.Epoch
			})
		}
		for _, ref := range r.Cancel {
			for i := range s.journal {
				s.journal[i].Cancelling = s.journal[i].Cancelling || s.journal[i].Job == ref.Job && s.journal[i].Epoch == ref.Epoch
			}
		}

		if len(r.Leases) > 0 {
			l := r.Leases[0]
			s.journal = append(s.journal, siteapi.AttemptInfo{Job: l.Job, Epoch: l.Epoch, Watching: true})
			s.Confirm(siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
			return &Attempt{Site: s, Lease: l}
		}
	}
	s.t.Fatal("no lease came")
	return nil
}

// Attempt is a leased attempt.
type Attempt struct {
	Site *Site
	siteapi.Lease
}

// Path returns the address of the attempt in the API for agents.
func (a *Attempt) Path() string { return siteapi.AttemptPath(a.Job, a.Epoch) }

// Report reports the state of the attempt.
func (a *Attempt) Report(state string) {
	a.Site.t.Helper()
	a.Site.call(a.Path()+"/report", siteapi.Report{State: state}, nil)
}

// Secrets reads the values of the secret parameters.
func (a *Attempt) Secrets() (values map[string][]string, status int) {
	a.Site.t.Helper()
	r := a.Site.node.Do(Request{Method: http.MethodGet, Path: a.Path() + "/secrets", Token: a.Site.Token()})
	var secrets siteapi.Secrets
	status, _ = decode(a.Site.t, r, &secrets)
	values = map[string][]string{}
	for _, p := range secrets.Parameters {
		values[p.Name] = p.Values
	}
	return values, status
}

// StoreLog stores a complete log, and returns its entry for a commit.
func (a *Attempt) StoreLog(name, text string) siteapi.Log {
	a.Site.t.Helper()
	r := a.Site.node.Do(Request{
		Method: http.MethodPut, Path: fmt.Sprintf("%s/logs/%s?full_size=%d", a.Path(), name, len(text)),
		Token: a.Site.Token(), Type: "application/octet-stream", Body: bytes.NewReader([]byte(text)),
	})
	var stored siteapi.StoredLog
	if _, e := decode(a.Site.t, r, &stored); e != nil {
		a.Site.t.Fatalf("store log: %s", e.Message)
	}
	return siteapi.Log{
		Name: name, SHA256: stored.SHA256, Size: stored.Size, FullSize: int64(len(text)), Proof: stored.Proof,
	}
}

// Output is an output file of an attempt.
type Output struct {
	Output, Path, ContentType string
	Data                      []byte
}

// Commit uploads, seals and commits the outputs, at most siteapi.MaxSealFiles.
func (a *Attempt) Commit(facts siteapi.Facts, outputs ...Output) siteapi.Answer {
	a.Site.t.Helper()
	request := a.StageOutputs(outputs...)
	request.Facts = facts
	request.Fragment = a.SignFragment("committed", request.Hash, facts)
	var answer siteapi.Answer
	a.Site.call(a.Path()+"/commit", request, &answer)
	return answer
}

// SignFragment returns the site's next fragment of provenance. An agent signs one at the end of each attempt.
func (a *Attempt) SignFragment(outcome, manifestHash string, facts siteapi.Facts) *siteapi.Fragment {
	s := a.Site
	s.t.Helper()
	p := siteapi.FragmentPayload{
		Site: s.Site, ClusterID: s.ClusterID, Number: s.number + 1, Previous: s.last, Job: a.Job, Epoch: a.Epoch,
		Digest: a.Definition.Digest, Outcome: outcome, ManifestHash: manifestHash, Facts: facts, Time: time.Now(),
		Series: s.Series, Request: a.RequestHash(),
	}
	for _, in := range a.Inputs {
		p.Inputs = append(p.Inputs, siteapi.File{Path: in.Name, SHA256: in.SHA256, Size: in.Size})
	}
	f, err := siteapi.SignFragment(s.key, p)
	if err != nil {
		s.t.Fatal(err)
	}
	sum := sha256.Sum256(f.Payload)
	s.number, s.last = p.Number, hex.EncodeToString(sum[:])
	return f
}

// StageOutputs uploads and seals the outputs, sends their manifest, and returns the request that commits them.
func (a *Attempt) StageOutputs(outputs ...Output) siteapi.CommitRequest {
	a.Site.t.Helper()
	a.PushOutputs(outputs...)
	files, parts := manifest(outputs)
	var sealed siteapi.SealResponse
	a.Site.call(a.Path()+"/seal", siteapi.SealRequest{Files: files}, &sealed)
	if len(sealed.Bad) > 0 {
		a.Site.t.Fatalf("seal: %v", sealed.Bad)
	}
	for i, proof := range sealed.Proofs {
		parts[i/siteapi.MaxManifestPart][i%siteapi.MaxManifestPart].Proof = proof
	}
	for i, part := range parts {
		a.Site.call(a.Path()+"/manifest", siteapi.ManifestPart{Part: i, Files: part}, nil)
	}
	return siteapi.CommitRequest{Parts: len(parts), Hash: siteapi.ManifestHash(parts)}
}

func manifest(outputs []Output) (files []siteapi.File, parts [][]siteapi.ManifestFile) {
	for i, o := range outputs {
		digest := o.SHA256()
		files = append(files, siteapi.File{Path: o.Path, SHA256: digest, Size: int64(len(o.Data))})
		if i%siteapi.MaxManifestPart == 0 {
			parts = append(parts, nil)
		}
		last := len(parts) - 1
		parts[last] = append(parts[last], siteapi.ManifestFile{
			Output: o.Output, Path: o.Path, SHA256: digest, Size: int64(len(o.Data)), ContentType: o.ContentType,
		})
	}
	return files, parts
}

// Fail ends the attempt without results.
func (a *Attempt) Fail(class definition.Class, message string, facts siteapi.Facts) {
	a.Site.t.Helper()
	a.Site.call(a.Path()+"/fail", siteapi.FailRequest{
		Class: class, Message: message, Facts: facts, Fragment: a.SignFragment("failed", "", facts),
	}, nil)
}

// Dial opens an SSH connection to the coordinator with the site's key. The caller closes it.
func (s *Site) Dial() (*ssh.Client, error) {
	signer, err := ssh.NewSignerFromKey(s.key)
	if err != nil {
		return nil, err
	}
	hostKey, _, _, _, err := ssh.ParseAuthorizedKey([]byte(s.SFTP[0].HostKey))
	if err != nil {
		return nil, err
	}
	conn, err := memory.Dial(s.t.Context(), "tcp", s.SFTP[0].Address)
	if err != nil {
		return nil, err
	}
	c, channels, requests, err := ssh.NewClientConn(conn, s.SFTP[0].Address, &ssh.ClientConfig{
		User: s.Site, Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.FixedHostKey(hostKey),
		Timeout: time.Minute,
	})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return ssh.NewClient(c, channels, requests), nil
}

// PushOutputs uploads the outputs over SFTP.
func (a *Attempt) PushOutputs(outputs ...Output) {
	t := a.Site.t
	t.Helper()
	conn, err := a.Site.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client, err := sftp.NewClient(conn)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	for _, o := range outputs {
		remote := fmt.Sprintf("/%s/%d/%s", a.Job, a.Epoch, o.Path)
		if err := client.MkdirAll(path.Dir(remote)); err != nil {
			t.Fatal(err)
		}
		f, err := client.Create(remote)
		if err == nil {
			_, err = f.Write(o.Data)
		}
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			t.Fatalf("push %s: %v", remote, err)
		}
	}
}

// Complete takes the lease of a job and commits the outputs. Without outputs it commits MainOutput.
func (s *Site) Complete(url string, outputs ...Output) *Attempt {
	s.t.Helper()
	a := s.TakeLease()
	if a.Job != JobID(url) {
		s.t.Fatalf("lease of %s, want one of %s", a.Job, JobID(url))
	}
	a.Report("running")
	if len(outputs) == 0 {
		outputs = []Output{MainOutput("done " + a.Job)}
	}
	a.Commit(siteapi.Facts{}, outputs...)
	return a
}

// MainOutput returns the main output of the definitions trial and probe.
func MainOutput(text string) Output {
	return Output{Output: "answer", Path: "answer.txt", ContentType: "text/plain", Data: []byte(text)}
}

// SHA256 returns the hash of the output.
func (o Output) SHA256() string {
	sum := sha256.Sum256(o.Data)
	return hex.EncodeToString(sum[:])
}
