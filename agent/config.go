package agent

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"consort/agent/batch/slurm"
	"consort/agent/client"
	"consort/agent/transfer"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/original"
	"consort/shared/siteapi"
	"consort/shared/tlsconfig"
)

// Config of an agent. LoadConfig reads it from agent.toml.
type Config struct {
	Servers []string       // base URLs of the coordinators, at least one
	Site    string         // name of this site, as enrolled
	Cluster string         // id of the coordinators' cluster
	State   string         // folder of journal and cache; created if missing
	Work    string         // folder of the attempts' files; created if missing; empty: attempts, in State
	KeyFile string         // the site's Ed25519 private key, an OpenSSH file
	Policy  string         // policy.toml
	Batch   Batch          // the batch system
	SFTP    []siteapi.SFTP // where outputs go, with the host keys pinned at enrolment; at least one
	File    string         // path of agent.toml; empty: none
	CAFile  string         // PEM certificates of the authorities that sign the servers' certificates; empty: the system's
	Hide    []string       // more folders that jobs must not see, in addition to State
	Keep    bool           // do not remove the folders of ended attempts
	MinFree int64          // bytes of free disk below which no job is accepted; 0: defaultMinFree
	Cache   int64          // bytes of the cache for inputs; 0: 20 GiB
	Version string         // of this program
	Logger  *slog.Logger   // nil: nothing is logged

	MetricsFile string // for the textfile collector of the node exporter; empty: none
	Bandwidth   int64  // bytes a second for files, in each direction; 0: no limit
	IgnoreReads bool   // do not observe which files scripts read

	HideRunningFiles bool // users get the files of a job only after its end

	// OwnKey is the key of the user whose account runs the agent, for whom a rule needs no sandbox. It may be empty.
	OwnKey string
	// Originals has the projects of that user, which the sandbox hides from their scripts. Only "consort dev" sets it.
	Originals original.Notes

	Warnings []string // about mistakes in agent.toml that do not stop the agent

	// RestartProblem returns why the agent of a personal site would not be restarted as arranged, or "". It may be nil.
	RestartProblem func(ctx context.Context, maxAge time.Duration) string
}

// Batch selects the batch system, and how much of it Consort uses.
type Batch struct {
	System      string        // one of batchSystems
	Slots       int           // attempts at a time, with those in the queue; 0: as many as Cores
	Cores       int           // cores for all attempts together; 0: all that the batch system has
	GPUs        int           // GPUs for all attempts together; 0: all that the batch system has
	MemoryBytes int64         // memory for all attempts together; 0: all that the batch system has
	Sandbox     string        // SandboxAuto or SandboxNone; empty: SandboxAuto
	Bwrap       string        // absolute path of bubblewrap where jobs run; empty: it is searched in PATH
	Scratch     string        // folder of the nodes that has the TMPDIR of each batch job; may be empty
	QueryGap    time.Duration // shortest time between two queries of a kind; 0: 10 s, with early queries
	Pack        bool          // equal jobs share batch jobs; no effect for local
	WholeNodes  bool          // with Pack: each batch job gets a whole node, also if the batch system does not say so
	MPI         []string      // command that starts a program once for each task; empty: the batch system's own

	ParallelEnvironment string // for gridengine: gives a job several cores of one node; empty: smp

	Slurm slurm.Settings // only for slurm
}

// Values of Batch.Sandbox.
const (
	SandboxAuto = "auto" // the site has the sandbox wherever it works
	SandboxNone = "none" // it has none
)

// configFile is the content of agent.toml.
type configFile struct {
	Servers []string    `toml:"servers" comment:"Base URLs of the coordinators, in order of preference."`
	Site    string      `toml:"site" comment:"Name of this site, as enrolled."`
	Cluster string      `toml:"cluster"`
	Key     string      `toml:"key" comment:"The site's private key. Keep it at mode 0600: it identifies this site."`
	State   string      `toml:"state" comment:"Folder of journal, cache and attempts, on a local disk with much space."`
	Work    string      `toml:"work,omitempty" comment:"Folder of the attempts' files, if not in state."`
	Policy  string      `toml:"policy" comment:"What may run here. The coordinators cannot change this file."`
	CA      string      `toml:"ca,omitempty" comment:"PEM file of the coordinators' authority, if it is not a public one."`
	Keep    bool        `toml:"keep,omitempty" comment:"Do not remove the folders of ended attempts, to debug a code."`
	MinFree config.Size `toml:"min_free,omitempty" comment:"Free disk space below which no new job is accepted."`
	Cache   config.Size `toml:"cache,omitempty" comment:"Size of the cache for inputs."`
	Metrics string      `toml:"metrics_file,omitempty" comment:"File with metrics, for the node exporter of Prometheus."`

	Bandwidth   config.Size `toml:"bandwidth,omitempty" comment:"Bytes a second for files, in each direction."`
	IgnoreReads bool        `toml:"ignore_reads,omitempty" comment:"Do not observe which files scripts read."`
	HideRunning bool        `toml:"hide_running_files,omitempty" comment:"Do not show users the files of running jobs."`

	OwnKey string `toml:"own_key,omitempty" comment:"Public key of this account's user, whose rules need no sandbox."`

	Batch batchTable  `toml:"batch" comment:"The batch system, and what Consort may use of it (default: everything)."`
	SFTP  []sftpTable `toml:"sftp" comment:"Servers for outputs, with the host keys pinned at enrolment."`
}

type batchTable struct {
	System string      `toml:"system"`
	Pack   bool        `toml:"pack,omitempty"`
	Slots  int         `toml:"slots,omitempty"`
	Cores  int         `toml:"cores,omitempty"`
	GPUs   int         `toml:"gpus,omitempty"`
	Memory config.Size `toml:"memory,omitempty"`

	WholeNodes bool `toml:"whole_nodes,omitempty"`

	Sandbox  string          `toml:"sandbox,omitempty"`
	Bwrap    string          `toml:"bwrap,omitempty"`
	Scratch  string          `toml:"scratch,omitempty"`
	QueryGap config.Duration `toml:"query_gap,omitempty"`
	MPI      []string        `toml:"mpi,omitempty"`

	ParallelEnvironment string `toml:"parallel_environment,omitempty"`

	Cluster      string            `toml:"cluster,omitempty"`
	MemoryOption string            `toml:"memory_option,omitempty"`
	CoresOption  string            `toml:"cores_option,omitempty"`
	GPUsOption   string            `toml:"gpus_option,omitempty"`
	Environment  map[string]string `toml:"environment,omitempty"`
}

type sftpTable struct {
	Address string `toml:"address"`
	HostKey string `toml:"host_key"`
}

// LoadConfig reads agent.toml. Relative paths in it are relative to its folder.
func LoadConfig(path string) (Config, error) {
	f := configFile{Key: "agent.key", State: "state", Policy: "policy.toml", Batch: batchTable{System: systemLocal}}
	ignored, err := config.SplitIgnored(config.Load(path, &f))
	if err != nil {
		return Config{}, err
	}

	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return Config{}, fmt.Errorf("find the folder of %s: %w", path, err)
	}
	paths := config.Paths{File: path, Dir: dir}
	paths.Resolve("state", &f.State)
	paths.Resolve("work", &f.Work)
	paths.Resolve("key", &f.Key)
	paths.Resolve("policy", &f.Policy)
	paths.Resolve("ca", &f.CA)
	paths.Resolve("metrics_file", &f.Metrics)
	paths.Resolve("batch.bwrap", &f.Batch.Bwrap)
	if err := paths.Err(); err != nil {
		return Config{}, err
	}

	cfg := Config{
		Servers: f.Servers, Site: f.Site, Cluster: f.Cluster, State: f.State, Work: f.Work, KeyFile: f.Key,
		Policy: f.Policy, Warnings: append(ignored.Warnings(), paths.Warnings...),
		File: filepath.Join(dir, filepath.Base(path)), CAFile: f.CA, Keep: f.Keep, IgnoreReads: f.IgnoreReads,
		HideRunningFiles: f.HideRunning, OwnKey: f.OwnKey,
		MinFree: int64(f.MinFree), Cache: int64(f.Cache), MetricsFile: f.Metrics, Bandwidth: int64(f.Bandwidth),
		Batch: Batch{
			System: f.Batch.System, Slots: f.Batch.Slots, Cores: f.Batch.Cores, GPUs: f.Batch.GPUs,
			MemoryBytes: int64(f.Batch.Memory), Sandbox: f.Batch.Sandbox, QueryGap: f.Batch.QueryGap.Std(), MPI: f.Batch.MPI,
			ParallelEnvironment: f.Batch.ParallelEnvironment, Pack: f.Batch.Pack, WholeNodes: f.Batch.WholeNodes,
			Bwrap: f.Batch.Bwrap, Scratch: f.Batch.Scratch,
			Slurm: slurm.Settings{
				Cluster: f.Batch.Cluster, Environment: f.Batch.Environment,
				MemoryOption: f.Batch.MemoryOption, CoresOption: f.Batch.CoresOption, GPUsOption: f.Batch.GPUsOption,
			},
		},
	}

	for _, s := range f.SFTP {
		cfg.SFTP = append(cfg.SFTP, siteapi.SFTP{Address: s.Address, HostKey: s.HostKey})
	}

	if err := cfg.Validate(); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return cfg, nil
}

// NodesFile returns the file with the addresses of the coordinators that the agent has learned.
func (c *Config) NodesFile() string { return filepath.Join(c.State, "nodes.json") }

// Validate returns an error that names the key to change.
func (c *Config) Validate() error {
	switch {
	case len(c.Servers) == 0:
		return errors.New("servers: must list the URL of at least one coordinator")
	case !ids.ValidSite(c.Site):
		return fmt.Errorf("site: %q is not a valid site name", c.Site)
	case c.Cluster == "":
		return errors.New("cluster: missing; copy the value that the enrolment wrote")
	case c.State == "":
		return errors.New("state: missing; set it to a directory")
	case c.KeyFile == "":
		return errors.New("key: missing; set it to the file of the site's private key")
	case c.Policy == "":
		return errors.New("policy: missing; set it to the policy file")
	case c.Work == "" && c.Batch.System != systemLocal && batchSystems[c.Batch.System].open != nil:
		return fmt.Errorf("work: missing; set it to a directory that this machine shares with the compute nodes of %s",
			c.Batch.System)
	case batchSystems[c.Batch.System].open == nil:
		return fmt.Errorf("batch.system: unknown batch system %q; supported: %s", c.Batch.System, systemNames())
	case c.MetricsFile != "" && filepath.Ext(c.MetricsFile) != ".prom":
		return errors.New("metrics_file: must end with .prom, because the node exporter reads no other files")
	case c.Bandwidth != 0 && c.Bandwidth < transfer.MinBandwidth:
		return fmt.Errorf(`bandwidth: must be at least %s; the value is in bytes per second, such as "20 MB"`,
			config.Size(transfer.MinBandwidth).Text())
	case c.MinFree < 0 || c.Cache < 0:
		return errors.New("min_free and cache must not be negative")
	case min(c.Batch.Slots, c.Batch.Cores, c.Batch.GPUs) < 0 || c.Batch.MemoryBytes < 0:
		return errors.New("batch: slots, cores, gpus and memory must not be negative")
	case c.Batch.Sandbox != "" && c.Batch.Sandbox != SandboxAuto && c.Batch.Sandbox != SandboxNone:
		return fmt.Errorf("batch.sandbox: unknown value %q; supported: %s, %s", c.Batch.Sandbox, SandboxAuto, SandboxNone)
	case len(c.Batch.MPI) > 0 && strings.Contains(c.Batch.MPI[0], " "):
		return fmt.Errorf("batch.mpi: %q would be passed as one argument; write each argument as a separate string", c.Batch.MPI[0])
	case len(c.Batch.MPI) > 0 && batchSystems[c.Batch.System].oneNode:
		return fmt.Errorf("batch.mpi: the agent cannot start MPI programs with %s; leave the key out", c.Batch.System)
	case c.Batch.Scratch != "" && (!filepath.IsAbs(c.Batch.Scratch) || filepath.Clean(c.Batch.Scratch) == "/"):
		return errors.New("batch.scratch: must be the absolute path of a directory of the compute nodes, such as /local")
	case c.Batch.WholeNodes && !c.Batch.Pack:
		return errors.New("batch.whole_nodes: has no effect without packing; set batch.pack = true, or remove the key")
	case len(c.SFTP) == 0:
		return errors.New("sftp: missing; copy the table that the enrolment wrote")
	}
	for i, s := range c.SFTP {
		if _, err := parseHostKey(s); err != nil || s.Address == "" {
			return fmt.Errorf("sftp[%d]: must have an address and a host_key such as \"ssh-ed25519 AAAA…\"", i)
		}
	}
	return c.Batch.validateSlurm()
}

func parseHostKey(s siteapi.SFTP) (ssh.PublicKey, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(s.HostKey))
	return key, err
}

// withDefaults sets missing values, some of which depend on the machine.
func (c Config) withDefaults() Config {
	c.Work = cmp.Or(c.Work, filepath.Join(c.State, "attempts"))
	if c.Batch.System == systemLocal {
		c.Batch = c.Batch.withMachine()
	}
	c.MinFree = cmp.Or(c.MinFree, defaultMinFree)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// withMachine sets missing values to what this machine has.
func (b Batch) withMachine() Batch {
	b.Cores = cmp.Or(b.Cores, runtime.NumCPU())
	b.Slots = cmp.Or(b.Slots, b.Cores)
	if b.MemoryBytes == 0 {
		b.MemoryBytes = machineMemory()
	}
	return b
}

// loadKey reads the site's private key.
func loadKey(path string) (ed25519.PrivateKey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read the site's key: %w", err)
	}
	if info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("other accounts can read the site's key %s (mode %04o): "+
			"run chmod 600 on it, and enrol the site again if others had access", path, info.Mode().Perm())
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the site's key: %w", err)
	}
	raw, err := ssh.ParseRawPrivateKey(data)
	if err != nil {
		return nil, fmt.Errorf("read the site's key %s: %w", path, err)
	}

	key, ok := raw.(*ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("the site's key %s is not an Ed25519 key", path)
	}
	return *key, nil
}

// machineMemory returns the main memory of this machine in bytes, or 0 when the kernel does not report it.
func machineMemory() int64 {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}

// ClientConfig returns the settings for a client of the site's coordinators. It fails if CAFile cannot be used.
func (c *Config) ClientConfig(key ed25519.PrivateKey) (client.Config, error) {
	conf, err := tlsconfig.Client(c.CAFile)
	return client.Config{
		Servers: c.Servers, Site: c.Site, ClusterID: c.Cluster, Key: key, Version: c.Version, TLS: conf,
		NodesFile: c.NodesFile(),
	}, err
}
