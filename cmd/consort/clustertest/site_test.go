package clustertest

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"consort/coordinator/content"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	slots      = 6
	retryPause = 50 * time.Millisecond
)

// site sends the requests of an agent, and records them. It runs no code.
type site struct {
	*load
	siteapi.Enrolment
	key    ed25519.PrivateKey
	ssh    *ssh.ClientConfig
	failed []atomic.Int64 // by node: when a request to it last had no answer

	attempts sync.WaitGroup
	journal  sync.Map // the keys are the siteapi.AttemptRef on which the site works
}

func (l *load) addSite() *site {
	public, private, err := ed25519.GenerateKey(nil)
	must(l.t, err)
	s := &site{load: l, key: private, failed: make([]atomic.Int64, len(l.nodes)+1)}
	l.eventually("a site is enrolled", func() error {
		var invitation userapi.Invitation
		name := fmt.Sprint("site-", rand.Uint32()) // an earlier try may have used its name
		if a := l.operate(1, http.MethodPost, "/sites", userapi.AddSite{Name: name}, &invitation); a.err != nil {
			return a.err
		}
		return l.send(l.t.Context(), 2, request{
			method: http.MethodPost, path: siteapi.EnrolPath, into: &s.Enrolment,
			message: siteapi.EnrolRequest{Protocol: siteapi.Protocol, Token: invitation.Token, PublicKey: public},
		}).err
	})

	signer, err := ssh.NewSignerFromKey(private)
	must(l.t, err)
	hostKey, _, _, _, err := ssh.ParseAuthorizedKey([]byte(s.SFTP[0].HostKey))
	must(l.t, err)
	s.ssh = &ssh.ClientConfig{
		User: s.Site, Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.FixedHostKey(hostKey),
	}
	return s
}

// anyNode returns a random node. It prefers those that have not failed in the last seconds.
func (s *site) anyNode() (node int) {
	for range 4 {
		node = s.nodes[rand.IntN(len(s.nodes))]
		if s.now()-time.Duration(s.failed[node].Load()) > requestLimit {
			break
		}
	}
	return node
}

// call posts a message to the node of an operation, and returns the operation with its outcome.
func (s *site) call(ctx context.Context, o operation, path string, message, into any) operation {
	token, err := siteapi.SignToken(s.key, s.Site, s.ClusterID, time.Now())
	if err != nil {
		s.t.Error(err)
	}
	o.site = s.Site
	s.try(ctx, &o, request{method: http.MethodPost, path: path, token: token, message: message, into: into})
	if !o.outcome.isAnswer() {
		s.failed[o.node].Store(int64(s.now()))
	}
	return o
}

// untilAnswered tries nodes until one answers.
func (s *site) untilAnswered(ctx context.Context, try func(node int) outcome) outcome {
	for {
		if o := try(s.anyNode()); o.isAnswer() || !pause(ctx, retryPause) {
			return o
		}
	}
}

// work polls until ctx ends.
func (s *site) work(ctx context.Context) {
	defer s.attempts.Wait()
	for pause(ctx, retryPause) {
		var news siteapi.PollResponse
		o := s.call(ctx, operation{kind: opLease, node: s.anyNode()}, siteapi.PollPath, s.pollRequest(), &news)
		for _, l := range news.Leases {
			o.job, o.epoch = l.Label, l.Epoch
			s.add(o)
			a := attempt{s, siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch}, l.Label}
			if l.Adopt || rand.IntN(10) == 0 { // Adopt: the first answer with this lease was lost
				s.workOn(ctx, a.ref, a.giveBack)
			} else if isDoomed(&l) {
				s.workOn(ctx, a.ref, a.fail)
			} else {
				s.workOn(ctx, a.ref, a.run)
			}
		}
		for _, ref := range news.Cancel {
			s.workOn(ctx, ref, attempt{site: s, ref: ref}.close)
		}
	}
}

// workOn starts the work on an attempt, unless there is some already. So a cancelled attempt still tries to commit.
func (s *site) workOn(ctx context.Context, ref siteapi.AttemptRef, work func(context.Context)) {
	if _, busy := s.journal.LoadOrStore(ref, nil); !busy {
		s.attempts.Go(func() {
			defer s.journal.Delete(ref)
			work(ctx)
		})
	}
}

func (s *site) pollRequest() siteapi.PollRequest {
	room := func(n int) siteapi.Capacity { return siteapi.Capacity{Slots: n, Cores: n, MemoryBytes: 1 << 40} }
	r := siteapi.PollRequest{
		Protocol: siteapi.Protocol, Boot: "boot", Version: "test", BatchSystem: "local", WorkFolderID: "work",
		Capabilities: siteapi.Capabilities{ScratchBytes: 1 << 40, Features: siteapi.FeatureLevels(definition.KnownLevel)},
		Accepts:      []siteapi.AcceptRule{{}}, Wait: 1,
	}
	for key := range s.journal.Range {
		ref := key.(siteapi.AttemptRef)
		r.Attempts = append(r.Attempts, siteapi.AttemptInfo{Job: ref.Job, Epoch: ref.Epoch})
	}
	r.Total, r.Free = room(slots), room(max(0, slots-len(r.Attempts)))
	return r
}

// attempt is an attempt at a site.
type attempt struct {
	*site
	ref   siteapi.AttemptRef
	label string
}

func (a attempt) operation(k kind, node int) operation {
	return operation{kind: k, node: node, job: a.label, epoch: a.ref.Epoch}
}

// post sends a request about the attempt. The kind is the end of its path.
func (a attempt) post(ctx context.Context, node int, k kind, message, into any) operation {
	return a.call(ctx, a.operation(k, node), siteapi.AttemptPath(a.ref.Job, a.ref.Epoch)+"/"+string(k), message, into)
}

func (a attempt) run(ctx context.Context) {
	if a.confirm(ctx) != done || a.report(ctx) != done {
		return
	}
	a.untilAnswered(ctx, func(node int) outcome {
		if !a.upload(ctx, node).isAnswer() {
			return unknown
		}
		return a.commit(ctx, node) // also if the upload was refused: an earlier commit may be the reason
	})
}

func (a attempt) fail(ctx context.Context) {
	if a.confirm(ctx) == done {
		a.untilAnswered(ctx, func(node int) outcome {
			return a.post(ctx, node, "fail", siteapi.FailRequest{Class: "user", Message: doomed}, nil).outcome
		})
	}
}

// giveBack returns the lease, and then tries to use it. That must be refused.
func (a attempt) giveBack(ctx context.Context) {
	a.untilAnswered(ctx, func(node int) outcome {
		o := a.post(ctx, node, opReturn, siteapi.ReturnRequest{Reason: "not started"}, nil)
		a.add(o)
		return o.outcome
	})
	a.confirm(ctx)
	a.report(ctx)
	a.commit(ctx, a.anyNode())
}

// close ends a cancelled attempt. If it fails, the next poll asks again.
func (a attempt) close(ctx context.Context) {
	a.post(ctx, a.anyNode(), "close", siteapi.CloseRequest{}, nil)
}

func (a attempt) confirm(ctx context.Context) outcome {
	return a.untilAnswered(ctx, func(node int) outcome {
		var kept siteapi.ConfirmResponse
		o := a.call(ctx, a.operation(opConfirm, node), siteapi.ConfirmPath,
			siteapi.ConfirmRequest{Boot: "boot", Attempts: []siteapi.AttemptRef{a.ref}}, &kept)
		if o.outcome == done && len(kept.Confirmed) == 0 {
			o.outcome = refused
		}
		a.add(o)
		return o.outcome
	})
}

func (a attempt) report(ctx context.Context) outcome {
	return a.untilAnswered(ctx, func(node int) outcome {
		var reply siteapi.Answer
		o := a.post(ctx, node, opReport, siteapi.Report{State: "running"}, &reply)
		o.phase = uws.Phase(reply.Phase)
		a.add(o)
		return o.outcome
	})
}

// output returns the only output, which differs from those of all other attempts.
func (a attempt) output() ([]byte, siteapi.ManifestFile) {
	data := fmt.Appendf(nil, "result of %s, attempt %d\n", a.label, a.ref.Epoch)
	if strings.HasSuffix(a.label, "03") { // large files are checked in another way
		data = append(data, make([]byte, content.SmallFile)...)
	}
	return data, siteapi.ManifestFile{Output: "answer", Path: "answer.txt", SHA256: hash(data), Size: int64(len(data))}
}

// upload sends the output, its seal and its manifest to one node.
func (a attempt) upload(ctx context.Context, node int) outcome {
	data, file := a.output()
	if err := a.push(ctx, node, file.Path, data); errors.Is(err, context.DeadlineExceeded) {
		return unknown
	} // after other errors, the seal shows whether the file is there and whether the attempt is over

	var sealed siteapi.SealResponse
	files := []siteapi.File{{Path: file.Path, SHA256: file.SHA256, Size: file.Size}}
	if o := a.post(ctx, node, "seal", siteapi.SealRequest{Files: files}, &sealed); o.outcome != done {
		return o.outcome
	}
	if len(sealed.Bad) > 0 {
		return unknown
	}
	file.Proof = sealed.Proofs[0]
	return a.post(ctx, node, "manifest", siteapi.ManifestPart{Files: []siteapi.ManifestFile{file}}, nil).outcome
}

func (a attempt) push(ctx context.Context, node int, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	tcp, err := a.dial(ctx, "tcp", a.ip(node)+sftpPort)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = tcp.Close() })
	secure, channels, requests, err := ssh.NewClientConn(tcp, "", a.ssh)
	if err == nil {
		path := fmt.Sprintf("/%s/%d/%s", a.ref.Job, a.ref.Epoch, name)
		err = writeFile(ssh.NewClient(secure, channels, requests), path, data)
	}
	return errors.Join(err, ctx.Err())
}

func writeFile(secure *ssh.Client, path string, data []byte) error {
	client, err := sftp.NewClient(secure)
	if err != nil {
		return err
	}
	defer client.Close()
	f, err := client.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

func (a attempt) commit(ctx context.Context, node int) outcome {
	_, file := a.output()
	message := siteapi.CommitRequest{Parts: 1, Hash: siteapi.ManifestHash([][]siteapi.ManifestFile{{file}})}
	o := a.post(ctx, node, opCommit, message, nil)
	o.result = file.SHA256
	a.add(o)
	return o.outcome
}
