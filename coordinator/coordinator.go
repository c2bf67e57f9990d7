// Package coordinator is one node of a coordinator cluster. It creates, starts and stops the services in the packages
// below. Server.start has the order.
package coordinator

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/crypto/ssh"

	"consort/coordinator/accounts"
	"consort/coordinator/api"
	"consort/coordinator/attempts"
	"consort/coordinator/attention"
	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/filestore"
	"consort/coordinator/gossip"
	"consort/coordinator/housekeeping"
	"consort/coordinator/jobs"
	"consort/coordinator/notify"
	"consort/coordinator/openid"
	"consort/coordinator/peer"
	"consort/coordinator/pki"
	"consort/coordinator/provenance"
	"consort/coordinator/replica"
	"consort/coordinator/running"
	"consort/coordinator/scheduler"
	"consort/coordinator/sftpserver"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/sitestatus"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/coordinator/sweeps/export"
	"consort/coordinator/testjobs"
	"consort/coordinator/uploads"
	"consort/coordinator/usage"
	"consort/coordinator/watch"
	"consort/shared/openfiles"
	"consort/shared/siteapi"
	"consort/shared/telemetry/metrics"
	"consort/shared/tlsconfig"
)

// backupAge is how old the last change must be for a state that may come from a backup.
const backupAge = time.Minute

// Server is a running coordinator.
type Server struct {
	cfg      Config
	identity replica.Identity
	claim    *replica.DirLock
	folders  []openFolder
	hostKey  ssh.Signer
	secret   pki.Secret
	former   pki.Former
	ca       *pki.Authority
	registry *prometheus.Registry

	nodeIdentity  *pki.Identity
	tls           *tls.Config // of HTTPS; nil without tls_cert
	endedAttempts *attention.Attempts
	diskTrend     attention.DiskTrend
	attention     *attention.Service

	hub      *watch.Hub
	files    *content.Store
	allFiles *filestore.Service // also those of other nodes
	uploads  *sftpserver.Uploads
	state    *state.Store
	// maybeRestored means that the state may come from a backup.
	maybeRestored bool
	port          *peer.Port
	replica       *replica.Replica
	log           *replicatedLog
	gossip        *gossip.Gossip      // nil without cluster.peer
	invitation    *cluster.Invitation // nil without Config.Join
	hashes        cluster.Hashes
	fileHints     filestore.Hints
	nodes         *cluster.Service

	accounts    *accounts.Service
	usage       *usage.Service
	notices     *notify.Service
	providers   []*openid.Provider // at which users can log in
	definitions *definitions.Service
	presence    *sites.Presence
	questions   *sites.Questions
	running     *running.Service
	siteStatus  *sitestatus.Service
	sites       *sites.Service
	attempts    *attempts.Service
	live        *attempts.LiveLogs
	progress    *attempts.Progress
	resumable   *uploads.Service
	jobs        *jobs.Service
	sweeps      *sweeps.Service
	changes     scheduler.Changes
	stayChanges attempts.StayChanges
	chains      jobs.Chains
	scheduler   *scheduler.Scheduler
	housekeeper *housekeeping.Housekeeper
	tester      *testjobs.Tester
	Provenance  *provenance.Service // exported for its tests
	leading     leaderWork

	api                 *api.Server
	sftpServer          atomic.Pointer[sftpserver.Server]
	peers               net.Listener
	http, sftp, metrics net.Listener // metrics: also for health checks; nil if not configured
	background          background
	started             chan struct{}         // closed when the node answers requests
	belowFloor          atomic.Pointer[error] // set while awaitFloor waits

	stopOnce sync.Once
	stopErr  error
}

// Start starts a coordinator and returns when it can answer requests. For that, most voters must run. After an error
// nothing is left running.
func Start(ctx context.Context, cfg Config) (*Server, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if err := checkSpace(cfg.Dir); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, hub: watch.New(), registry: metrics.NewRegistry(), started: make(chan struct{})}
	s.endedAttempts = attention.NewAttempts()
	s.background.failed = make(chan error, 1)
	if err := s.start(ctx); err != nil {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		return nil, errors.Join(explainFullDisk(cfg.Dir, err), s.Stop(stop))
	}
	return s, nil
}

// start runs the steps of a start: first the disk, last the other nodes, so that each step finds what it needs.
func (s *Server) start(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		s.openIdentity, s.listen, s.openKeys, s.openContent, s.openState, s.openPort, s.openReplica, s.watchFolders,
		s.startGossip, s.openFileStore, s.buildServices, s.startBackground, s.enterCluster,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) dir(name string) string { return filepath.Join(s.cfg.Dir, name) }

// listen opens the ports. It does so early, so that a port in use is reported before anything else happens.
func (s *Server) listen(context.Context) error {
	for _, l := range []struct {
		key, address string
		into         *net.Listener
	}{
		{"http", s.cfg.HTTP, &s.http}, {"sftp", s.cfg.SFTP, &s.sftp}, {"metrics", s.cfg.Metrics, &s.metrics},
		{"cluster.peer", cmp.Or(s.cfg.Cluster.Peer, "127.0.0.1:0"), &s.peers},
	} {
		if l.address == "" {
			continue
		}
		listen := s.cfg.Listen
		if l.into == &s.http && s.cfg.PrivateLogins {
			listen = atBothLocalhosts(listen)
		}
		listener, err := listen("tcp", l.address)
		if err != nil {
			if errors.Is(err, syscall.EADDRINUSE) {
				err = fmt.Errorf("%w; is another consort running? choose another address for %s", err, l.key)
			}
			return fmt.Errorf("%s: %w", l.key, err)
		}
		if l.into != &s.peers { // the other nodes are part of the server's own work
			listener = openfiles.Guard(listener, s.cfg.Logger)
		}
		*l.into = listener
	}

	if s.cfg.TLSCert == "" {
		return nil
	}
	conf, err := tlsconfig.Server(s.cfg.TLSCert, s.cfg.TLSKey, func(err error) {
		s.cfg.Logger.Error("the renewed TLS certificate cannot be loaded, so the previous one stays in use", "error", err)
	})
	if err != nil {
		return fmt.Errorf("tls_cert, tls_key: %w", err)
	}
	s.tls, s.http = conf, tls.NewListener(s.http, conf)
	return nil
}

func (s *Server) openContent(context.Context) (err error) {
	s.files, err = content.Open(content.Config{
		Dir: s.dir("content"), SpaceLimits: s.cfg.SpaceLimits, WallClock: s.cfg.WallClock,
		Logger: s.cfg.Logger.With("part", "content"), Damaged: s.fileHints.Add,
	})
	return err
}

func (s *Server) openState(context.Context) (err error) {
	s.state, err = state.Open(state.Config{
		Dir: s.dir("state"), Logger: s.cfg.Logger.With("part", "state"), Publish: s.publish, Marked: s.hashes.Begin,
		NoMerges: s.cfg.NoMerges,
	})
	if err != nil {
		return err
	}
	last := s.state.LastTime() // before this node can become the leader, which is a change
	s.maybeRestored = !last.IsZero() && s.cfg.WallClock().Sub(last) > backupAge
	return s.checkState()
}

func (s *Server) openReplica(context.Context) (err error) {
	var bootstrap []replica.Member
	if !s.identity.Joined {
		bootstrap = []replica.Member{{ID: s.identity.Node, Address: s.peerAddress()}}
	}
	s.replica, err = replica.Open(replica.Config{
		Dir: s.dir("raft"), Identity: s.identity, Machine: machine{s.state}, Peer: s.port,
		Bootstrap:     bootstrap,
		LeaderStarted: leaderStarted(s.identity.Node),
		LastTime:      s.state.LastTime,
		WallClock:     s.cfg.WallClock,
		Stamp:         command.Stamp,
		EncodeResult:  encodeResult, DecodeResult: decodeResult,
		Restored:      func() { s.hub.WakeAll(); s.fileHints.AddAll() },
		Logger:        s.cfg.Logger.With("part", "raft"),
		Registerer:    s.registry,
		SnapshotBytes: int64(s.cfg.Cluster.SnapshotEvery), TrailingLogs: s.cfg.Cluster.LogEntries,
		ElectionTimeout: time.Duration(s.cfg.Cluster.ElectionTimeout),
		SegmentBytes:    s.cfg.SegmentBytes,
	})
	if err != nil {
		return err
	}
	s.maybeRestored = s.maybeRestored && len(s.replica.Others()) == 0 // a backup becomes a cluster of one
	return s.checkMembers()
}

// buildServices creates the services and the HTTP server that uses them.
func (s *Server) buildServices(context.Context) error {
	if err := s.checkAuthority(); err != nil {
		return err
	}
	s.cfg.Auth.PublicCodes = s.cfg.Web.PublicCodes
	s.cfg.Auth.WallClock = s.cfg.WallClock
	guard := auth.New(s.cfg.Auth, s.state.Accounts())

	s.log = &replicatedLog{replica: s.replica, files: s.allFiles, level: s.state.Level, wallClock: s.cfg.WallClock}
	for _, provider := range s.cfg.OpenID {
		s.providers = append(s.providers, openid.New(provider, s.secret, s.cfg.WallClock))
	}
	s.accounts = accounts.New(accounts.Config{
		Log: s.log, State: s.state, Accounts: s.state.Accounts(), Guard: guard,
		Logger: s.cfg.Logger.With("part", "accounts"), WallClock: s.cfg.WallClock,
		LoginKey: s.secret.Key("logins of programs"), Providers: s.providers,
	})
	s.notices = notify.New(notify.Config{
		Log: s.log, State: s.state, Accounts: s.state.Accounts(), Guard: guard, Hub: s.hub,
		Logger: s.cfg.Logger.With("part", "notices"), Now: s.log.now, PagesURL: s.pagesURL,
		Mail: s.cfg.Mail, Webhooks: s.cfg.Webhooks, Key: s.secret.Key("webhooks"),
	})
	s.buildNodes(guard)
	s.usage = &usage.Service{Log: s.log, State: s.state, Guard: guard, Now: s.log.now}
	s.definitions = definitions.New(s.log, s.state, s.allFiles, guard)
	s.presence = sites.NewPresence(s.cfg.OfflineAfter, s.hub, s.pagesURL)
	s.questions = sites.NewQuestions(s.replica, s.hub)
	s.sites = sites.New(sites.Config{
		Questions: s.questions,
		Log:       s.log, State: s.state, Guard: guard, Presence: s.presence,
		WallClock: s.cfg.WallClock, SFTP: s.sftpAddresses,
	})
	s.siteStatus = sitestatus.New(sitestatus.Config{
		State: s.state, Sites: s.sites, Definitions: s.definitions, Guard: guard, Now: s.cfg.WallClock,
		WhyUntested: testjobs.WhyUntested,
	})

	if err := s.buildJobs(guard); err != nil {
		return err
	}
	s.buildLeaderWork(guard)
	s.buildAttention(guard)

	s.Provenance = provenance.New(provenance.Config{
		Jobs: s.jobs, Definitions: s.definitions, Log: s.log, State: s.state, Files: s.allFiles, Guard: guard,
		Secret: s.secret.Key("ids of redacted nodes"),
	})

	routes, err := s.routes(guard)
	if err != nil {
		return err
	}
	s.api, err = api.New(api.Config{
		Routes: routes, Guard: guard, Logger: s.cfg.Logger.With("part", "http"),
		Ready: s.ready, AwaitStart: s.awaitStart, CatchUp: s.log.beginRequest,
		Notice: s.notice, ClusterID: s.identity.Cluster, NodeURLs: s.nodeURLs,
		Registerer: s.registry, PublicURL: s.cfg.PublicURL, LocalOnly: s.cfg.LocalOnly, Owner: s.cfg.Owner,
		PrivateLogins: s.cfg.PrivateLogins, HasRequest: s.hasRequest,
		Proxies: s.cfg.Proxies, RecordLogin: s.accounts.RecordResult, AddApplicationUser: s.accounts.AddApplicationUser,
		Origins: s.cfg.Origins, Brand: s.cfg.Web.brand(), Former: s.formerRoutes(), Disk: s.allFiles,
		Announcement: func() string { return s.sites.Announcement().GetText() },
	})
	return err
}

// buildJobs creates the services for jobs and attempts, and the uploads.
func (s *Server) buildJobs(guard *auth.Guard) (err error) {
	s.live = attempts.NewLiveLogs(s.hub, s.cfg.WallClock)
	s.progress = attempts.NewProgress(s.hub, s.state.Active)
	s.resumable = uploads.New(uploads.Config{
		Node: s.identity.Node, Log: s.log, State: s.state, Disk: s.files, Guard: guard, Replica: s.replica, Port: s.port,
		MaxSize: s.cfg.Files.maxUpload(), Files: s.allFiles, Key: s.secret.Key("ids of uploads"),
		WallClock: s.cfg.WallClock, Logger: s.cfg.Logger.With("part", "resumable"),
	})
	s.jobs = jobs.New(jobs.Config{
		Resumable: s.resumable, MaxUploadSize: s.cfg.Files.maxUpload(),
		Log: s.log, State: s.state, Accounts: s.state.Accounts(), Files: s.allFiles, Live: s.live, Definitions: s.definitions,
		Guard: guard, Notices: s.notices, Hub: s.hub, Logger: s.cfg.Logger.With("part", "jobs"),
		WallClock: s.cfg.WallClock, Version: s.cfg.Version, Chains: &s.chains, Addresses: s.nodeURLs,
		FormerLinks: s.formerLinks(), Progress: s.progress,
		RowIndex: func(sweep, name string) (uint32, error) { return s.sweeps.RowIndex(sweep, name) },
		WriteTable: func(ctx context.Context, p auth.Principal, sweep string, to io.Writer) error {
			return export.WriteInput(ctx, s.sweeps, p, sweep, to) // the sweeps are built later
		},
		Keys: jobs.Keys{
			Secrets: s.secret.Key("secrets"), Requests: s.secret.Key("requests"), Results: s.secret.Key("shared results"),
			FormerSecrets: s.former.Keys("secrets"),
		},
	})

	leases := &lateLeases{}
	s.uploads, err = sftpserver.New(
		s.files, s.allFiles.Copies(), filepath.Join(s.dir("content"), "incoming"), leases,
		s.cfg.Logger.With("part", "uploads"),
	)
	if err != nil {
		return err
	}

	jobQuestions := sites.NewJobQuestions(s.replica, s.hub)
	s.running = running.New(running.Config{
		Node: s.identity.Node, State: s.state, Jobs: s.jobs, Presence: s.presence, Questions: jobQuestions,
		Uploads: s.uploads, Replica: s.replica, Port: s.port, Hub: s.hub,
		Logger: s.cfg.Logger.With("part", "running"),
	})

	s.attempts = attempts.New(attempts.Config{
		Log: s.log, State: s.state, Specs: s.jobs, Files: s.allFiles, Uploads: s.uploads, Definitions: s.definitions,
		Presence: s.presence, Replica: s.replica, Live: s.live, Hub: s.hub, Logger: s.cfg.Logger.With("part", "attempts"),
		Now: s.log.now, SFTP: s.sftpAddresses, LogKey: s.secret.Key("logs"), Node: s.identity.Node, Port: s.port,
		SilenceLimits: s.cfg.SilenceLimits, ConfirmWithin: s.cfg.ConfirmWithin, Overrun: s.cfg.Overrun, PagesURL: s.pagesURL,
		WallClock: s.cfg.WallClock, Progress: s.progress, JobQuestions: jobQuestions, Snapshots: s.running,
		StayChanges: &s.stayChanges, Needed: s.neededByRows, Questions: s.questions, Guard: guard,
		MostMemory: func(needs *shape.Needs, wanted int64) int64 {
			return s.scheduler.MostMemory(needs, wanted) // the scheduler is built later
		},
		HasOtherSite: func(needs *shape.Needs, site string, mayWait bool) bool {
			return s.scheduler.HasOtherSite(needs, site, mayWait)
		},
		ShouldMove: func(ref siteapi.AttemptRef) bool { return s.scheduler.ShouldMove(ref) },
	})
	leases.attempts = s.attempts
	return nil
}

// buildLeaderWork creates the services that run only on the leader.
func (s *Server) buildLeaderWork(guard *auth.Guard) {
	s.scheduler = scheduler.New(scheduler.Config{
		State: s.state, Leases: s.attempts, Files: s.files, Definitions: s.definitions, Presence: s.presence, Guard: guard,
		Hub: s.hub, Changes: &s.changes, Logger: s.cfg.Logger.With("part", "scheduler"), Now: s.log.now, MaybeRestored: s.maybeRestored,
		Sites: s.sites,
	})
	s.scheduler.Share(s.replica)
	s.tester = testjobs.New(testjobs.Config{
		Log: s.log, State: s.state, Jobs: s.jobs, Definitions: s.definitions, Sites: s.sites, Scheduler: s.scheduler,
		Hub: s.hub, Logger: s.cfg.Logger.With("part", "tests"), Now: s.log.now, Guard: guard,
	})
	s.housekeeper = housekeeping.New(housekeeping.Config{
		Log: s.log, State: s.state, Leases: s.attempts, Files: s.files, Uploads: s.uploads, Presence: s.presence,
		Hub: s.hub, Logger: s.cfg.Logger.With("part", "housekeeping"), Now: s.log.now, WallClock: s.cfg.WallClock,
		SilenceLimits: s.cfg.SilenceLimits, FileGrace: s.cfg.FileGrace, ReportTime: s.cfg.ReportTime,
		Needed: s.neededByRows, Memberships: s.accounts,
	})
	s.sweeps = sweeps.New(sweeps.Config{
		Log: s.log, State: s.state, Accounts: s.state.Accounts(), Files: s.allFiles, Jobs: s.jobs, Guard: guard, Hub: s.hub,
		Definitions: s.definitions, Logger: s.cfg.Logger.With("part", "sweeps"), WallClock: s.cfg.WallClock,
		HasOtherSite: s.scheduler.HasOtherSite, SiteStatus: s.presence.Status,
	})
}

// neededByRows is for the services that are built before the sweeps.
func (s *Server) neededByRows() (state.Needed, error) { return s.sweeps.Needed() }

// notice returns a message for the operator of a node that is ready, or "".
func (s *Server) notice() string {
	if until := s.housekeeper.HeldUntil(); !until.IsZero() {
		return "the time jumped by more than a day; no job is archived until " + until.UTC().Format(time.RFC3339)
	}
	return ""
}

// lateLeases breaks a cycle: the uploads need attempts for the leases, and attempts need the uploads. Its field is set
// when both exist.
type lateLeases struct{ attempts *attempts.Service }

func (l *lateLeases) UploadLease(ctx context.Context, site, job string, epoch uint64) (sftpserver.Lease, error) {
	return l.attempts.UploadLease(ctx, site, job, epoch)
}

// sftpAddresses returns the SFTP servers of all members, first that of this node. They have the same host key.
func (s *Server) sftpAddresses() []siteapi.SFTP {
	key := siteapi.HostKeyText(s.hostKey.PublicKey())
	own := cmp.Or(s.cfg.PublicSFTP, s.describeSelf().Sftp, s.sftp.Addr().String())
	all := []siteapi.SFTP{{Address: own, HostKey: key}}
	for _, n := range s.nodes.Nodes() {
		if server := (siteapi.SFTP{Address: n.Sftp, HostKey: key}); n.Sftp != "" && !slices.Contains(all, server) {
			all = append(all, server)
		}
	}
	all[0].HostKeyChanges = s.former.HostKeyChanges
	return all
}

// pagesURL returns the address of the web pages, without a trailing slash.
func (s *Server) pagesURL() string {
	if s.cfg.PublicURL != "" {
		return s.cfg.PublicURL
	}
	return s.urlOf(s.http.Addr().String())
}

func (s *Server) urlOf(address string) string {
	if s.cfg.TLSCert != "" {
		return "https://" + address
	}
	return "http://" + address
}

// Addresses are where a server listens.
type Addresses struct{ HTTP, SFTP, Peer, Metrics string }

// Addresses returns where the server listens. It has the real port if the configuration has port 0.
func (s *Server) Addresses() Addresses {
	a := Addresses{HTTP: s.http.Addr().String(), SFTP: s.sftp.Addr().String(), Peer: s.port.Addr().String()}
	if s.metrics != nil {
		a.Metrics = s.metrics.Addr().String()
	}
	return a
}

// DefinitionWarnings returns the mistakes in job definitions that were published at the start all the same.
func (s *Server) DefinitionWarnings() []string { return s.definitions.LoadWarnings() }

// DefinitionErrors returns the errors of job definitions that were not published at the start, with file, line and key.
func (s *Server) DefinitionErrors() []string { return s.definitions.LoadErrors() }

// WaitingDefinitions returns a text about job definitions that wait for a higher feature level or for sites, or "".
func (s *Server) WaitingDefinitions() string { return s.definitions.WaitingNotice() }

// DefinitionsVersion returns a number that changes when a definition is published or changed.
func (s *Server) DefinitionsVersion() uint64 { return s.state.DefinitionsVersion() }
