package nodestest

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/agent"
	"consort/coordinator"
	"consort/coordinator/content"
	"consort/coordinator/coordtest"
	"consort/coordinator/filestore/s3"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// outputSize is more than a node takes while its disk is nearly full.
const outputSize = siteapi.SmallResult + 1<<20

// uploadNode is a coordinator whose SFTP port and disk the test controls.
type uploadNode struct {
	*coordtest.Node
	received atomic.Int64 // bytes of SFTP
	stalls   atomic.Bool  // it ignores what follows the first half of an output
	full     atomic.Bool
}

func (n *uploadNode) configure(c *coordinator.Config) {
	const mark = "127.0.0.1:00"
	c.SFTP = mark
	c.Listen = func(network, address string) (net.Listener, error) {
		l, err := net.Listen(network, address)
		if err == nil && address == mark {
			l = uploadListener{l, n}
		}
		return l, err
	}
	c.SpaceLimits.Statfs = func(string) (free, total int64, err error) {
		if n.full.Load() {
			return 2 << 30, 1 << 40, nil
		}
		return 1 << 40, 1 << 40, nil
	}
}

type uploadListener struct {
	net.Listener
	node *uploadNode
}

func (l uploadListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return uploadConn{c, l.node}, err
}

type uploadConn struct {
	net.Conn
	node *uploadNode
}

func (c uploadConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.node.received.Add(int64(n)) > outputSize/2 && c.node.stalls.Load() {
		_, _ = io.Copy(io.Discard, c.Conn)
		return 0, io.EOF
	}
	return n, err
}

// federation is three coordinators and a real agent, in real time.
type federation struct {
	t     *testing.T
	nodes [3]uploadNode
	agent agent.Config
	user  *userapi.Client
}

func newFederation(t *testing.T, publicURL string) *federation {
	f := &federation{t: t}
	public := func(c *coordinator.Config) { c.PublicURL, c.Cluster.URL = publicURL, publicURL }
	f.nodes[0].Node = coordtest.New(t, coordtest.WithPeers, public, f.nodes[0].configure)
	for i := 1; i < len(f.nodes); i++ {
		f.nodes[i].Node = f.nodes[0].AddNode(public, f.nodes[i].configure)
	}
	f.await("copies of the definitions", func() bool {
		files := f.nodes[0].Cluster().Files
		return files != nil && files.Total > 0 && files.Unsafe+files.Away == 0
	})
	return f
}

func (f *federation) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// await waits for a condition, also on a very slow machine.
func (f *federation) await(what string, ok func() bool) {
	f.t.Helper()
	if !testenv.Poll(2*time.Minute, ok) {
		f.t.Fatalf("waited in vain for %s", what)
	}
}

// enrol gives user and agent one address.
func (f *federation) enrol(server string) {
	ctx := f.t.Context()
	var err error
	f.user, err = userapi.New(userapi.Config{
		Server: server, Token: coordtest.Operator, LearnNodes: true, RetryFor: time.Minute,
	})
	f.check(err)
	f.t.Cleanup(f.user.Close)

	var site *agent.Enrolled
	for i := 0; site == nil && i < 5; i++ { // neither call is repeated after an election
		var invitation *userapi.Invitation
		if invitation, err = f.user.AddSite(ctx, userapi.AddSite{Name: "site" + strconv.Itoa(i)}); err == nil {
			site, err = agent.Enrol(ctx, agent.EnrolConfig{Server: server, Token: invitation.Token, Dir: f.t.TempDir()})
		}
	}
	f.check(err)
	f.check(os.WriteFile(site.PolicyFile, []byte("format = 1\n[[allow]]\ndefinition = 'many'\nversion = ['*']\n"), 0o600))
	f.agent, err = agent.LoadConfig(site.ConfigFile)
	f.check(err)
	f.agent.SFTP, f.agent.Logger = f.agent.SFTP[:1], f.nodes[0].Config.Logger.With("part", "agent")
}

func (f *federation) startAgent() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := agent.Run(ctx, f.agent); err != nil {
			f.t.Error(err)
		}
	})
	f.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

func (f *federation) submit() userapi.Ref {
	job, err := f.user.Submit(f.t.Context(), userapi.Submission{
		Definition: "many",
		Fields:     []userapi.Field{{Name: "n", Value: "1"}, {Name: "size", Value: strconv.Itoa(outputSize)}},
	})
	f.check(err)
	return userapi.Ref{Definition: "many", ID: job.ID}
}

func (f *federation) wantCompleted(job userapi.Ref) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Minute)
	defer cancel()
	if doc, err := f.user.Wait(ctx, job, userapi.WaitOptions{}); err != nil || doc.Phase != uws.Completed {
		f.t.Fatalf("%+v: %v", doc, err)
	}
}

// receivers returns the nodes that have got most of an output.
func (f *federation) receivers() (nodes []*uploadNode) {
	for i := range f.nodes {
		if f.nodes[i].received.Load() > outputSize/2 {
			nodes = append(nodes, &f.nodes[i])
		}
	}
	return nodes
}

func TestNodeDiesDuringUpload(t *testing.T) {
	t.Parallel()
	f := newFederation(t, "")
	f.enrol(f.nodes[0].URL)
	stopAgent := f.startAgent()
	for i := range f.nodes {
		f.nodes[i].stalls.Store(true)
	}
	job := f.submit()
	f.await("half of the upload", func() bool { return len(f.receivers()) > 0 })
	for i := range f.nodes {
		f.nodes[i].stalls.Store(false)
	}
	stop(t, f.receivers()[0].Node)
	f.wantCompleted(job)

	stopAgent()
	f.startAgent()
	f.wantCompleted(f.submit())
}

// TestNodeWithoutObjectStore: the node that gets the upload is the only one that cannot reach the bucket.
func TestNodeWithoutObjectStore(t *testing.T) {
	t.Parallel()
	f, server := &federation{t: t}, testenv.NewMinIO(t)
	bucketAt := func(url string) func(*coordinator.Config) {
		return func(c *coordinator.Config) {
			c.Files.S3 = &s3.Bucket{
				URL: url, Name: testenv.S3Bucket, AccessKey: testenv.S3AccessKey, SecretKeyFile: server.SecretFile,
			}
		}
	}
	f.nodes[0].Node = coordtest.New(t, coordtest.WithPeers, bucketAt(server.URL))
	f.nodes[1].Node = f.nodes[0].AddNode(bucketAt(server.URL))
	cut := f.nodes[0].AddNode(bucketAt(server.URL))
	stop(t, cut)
	cut = coordtest.New(t, func(c *coordinator.Config) { *c = cut.Config }, bucketAt("http://127.0.0.1:1"), f.nodes[2].configure)
	f.enrol(cut.URL)
	f.startAgent()
	f.wantCompleted(f.submit())
	t.Logf("that node got %d bytes", f.nodes[2].received.Load()) // none, if an election has moved the agent first
}

func TestFullNodeTakesNoUploads(t *testing.T) {
	t.Parallel()
	f := newFederation(t, "")
	full := &f.nodes[2]
	f.enrol(full.URL)
	full.full.Store(true)
	f.await("the full disk", func() bool {
		return strings.Contains(full.Get("/readyz").Text(), content.ErrDiskLow.Error())
	})
	f.startAgent()
	f.wantCompleted(f.submit())
	if got := full.received.Load(); got > outputSize/2 {
		t.Errorf("the full node got %d bytes, want none of the output", got)
	}
}

// TestUploadBehindProxy: the calls about an upload never reach its node directly. It dies before one of them.
func TestUploadBehindProxy(t *testing.T) {
	t.Parallel()
	for _, call := range []string{"seal", "manifest"} {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			proxy := httptest.NewUnstartedServer(nil)
			f := newFederation(t, "http://"+proxy.Listener.Addr().String())
			var turn, before atomic.Int64
			var die sync.Once
			received := func() int64 {
				return f.nodes[0].received.Load() + f.nodes[1].received.Load() + f.nodes[2].received.Load()
			}
			proxy.Config.Handler = &httputil.ReverseProxy{
				Transport:    f.nodes[0].Client.Transport,
				ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
				Rewrite: func(r *httputil.ProxyRequest) {
					if path.Base(r.In.URL.Path) == call {
						die.Do(func() {
							_ = f.receivers()[0].Stop(t.Context()) // the clean-up reports the error
							before.Store(received())
						})
					}
					n := &f.nodes[turn.Add(1)%3]
					for tries := 0; tries < 3 && n.received.Load() > outputSize/2; tries++ {
						n = &f.nodes[turn.Add(1)%3]
					}
					r.Out.URL.Scheme, r.Out.URL.Host = "http", n.Addresses().HTTP
				},
			}
			proxy.Start()
			t.Cleanup(proxy.Close)

			f.enrol(proxy.URL)
			f.startAgent()
			f.wantCompleted(f.submit())
			if again := received() - before.Load(); (again > outputSize) != (call == "seal") {
				t.Errorf("%d bytes were sent after the node died", again)
			}
		})
	}
}

// TestCallsOfUploadAtOtherNodes: c has the files, and the site calls b.
func TestCallsOfUploadAtOtherNodes(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated, coordtest.WithTestDefinitions)
		a, b, c := nodes[0], nodes[1], nodes[2]
		site, out := c.AddSite("brest"), coordtest.MainOutput("42")
		a.Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		a.Create("trial", "PHASE", "RUN")
		other := site.TakeLease()
		attempt.PushOutputs(out)
		site.UseNode(b)
		time.Sleep(time.Minute) // open uploads stay
		want := func(code, path string, message, answer any) {
			t.Helper()
			if _, e := site.Call(path, message, answer); cmp.Or(e, &siteapi.Error{}).Code != code {
				t.Fatalf("%s: %+v, want %q", path, e, code)
			}
		}

		files := []siteapi.File{{Path: out.Path, SHA256: out.SHA256(), Size: 2}}
		want("away", attempt.Path()+"/seal", siteapi.SealRequest{Node: "removed", Files: files}, nil)
		want("", attempt.Path()+"/seal", siteapi.SealRequest{Node: idOf(c), Files: files}, nil)
		want("conflict", attempt.Path()+"/seal", siteapi.SealRequest{Node: idOf(c)}, nil)
		var there siteapi.OffsetResponse
		want("", attempt.Path()+"/offsets", siteapi.OffsetRequest{Node: idOf(c), Paths: []string{out.Path}}, &there)

		part := siteapi.ManifestPart{Files: []siteapi.ManifestFile{
			{Output: out.Output, Path: out.Path, SHA256: out.SHA256(), Size: 2, Proof: there.Proofs[out.Path]},
		}}
		want("incomplete", other.Path()+"/manifest", part, nil)
		want("", attempt.Path()+"/manifest", part, nil)
		hash := siteapi.ManifestHash([][]siteapi.ManifestFile{part.Files})
		want("", attempt.Path()+"/commit", siteapi.CommitRequest{Parts: 1, Hash: hash}, nil)

		time.Sleep(time.Minute)
		if left, err := os.ReadDir(filepath.Join(c.Config.Dir, "content", "incoming")); err != nil || len(left) > 0 {
			t.Errorf("uploads after the commit: %v, %v", left, err)
		}
	})
}

func TestNodeDiesBetweenLogAndCommit(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		site := c.AddSite("brest")
		job := a.Create("trial", "PHASE", "RUN")
		attempt := site.TakeLease()
		log := attempt.StoreLog("stdout", "last words")
		stop(t, c)
		site.UseNode(b)
		attempt.Commit(siteapi.Facts{Logs: []siteapi.Log{log}}, coordtest.MainOutput("42"))
		if got := a.Get(job + "/stdout"); got.Text() != "last words" {
			t.Errorf("%d %s", got.Status, got.Text())
		}
	})
}
