package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/crypto/ssh"

	"consort/agent/client"
	"consort/agent/policy"
	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/tlsconfig"
	"consort/shared/usertext"
)

// ErrEnrolled means that the folder has an agent.toml already.
var ErrEnrolled = errors.New("this directory already belongs to an enrolled site; to enrol again, move agent.toml away")

// EnrolConfig configures an enrolment.
type EnrolConfig struct {
	Server  string // base URL of a coordinator
	Token   string // one-time token from `consort site add`
	Dir     string // folder for agent.toml, agent.key and policy.toml; created with mode 0700 if missing
	Site    string // expected name; empty: the name that the token is for
	Batch   Batch  // for agent.toml; empty System: local
	Work    string // folder of the attempts' files; empty: attempts in State for local, otherwise work in Dir
	CAFile  string // as in Config
	Version string // of this program
}

// Enrolled is the result of an enrolment.
type Enrolled struct {
	Site, Cluster string
	System        string   // the batch system in agent.toml
	Work          string   // the work folder in agent.toml; empty: it has none
	ConfigFile    string   // agent.toml
	PolicyFile    string   // policy.toml
	Fingerprint   string   // of the site's new key, to compare with the one that the coordinators show
	HostKeys      []string // fingerprints of the SFTP servers' keys that are pinned now
}

// Enrol creates the site's key, sends its public half to the coordinators, and writes agent.toml. If there is no
// policy.toml, it writes one that allows nothing. If it fails before agent.toml is written, it can be repeated with
// another token; it then uses the same key.
func Enrol(ctx context.Context, cfg EnrolConfig) (*Enrolled, error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("find the directory: %w", err)
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory: %w", err)
	}

	if _, known := batchSystems[cfg.Batch.System]; !known && cfg.Batch.System != "" {
		return nil, fmt.Errorf("unknown batch system %q; supported: %s", cfg.Batch.System, systemNames())
	}
	configFile := filepath.Join(dir, "agent.toml")
	if _, err := os.Lstat(configFile); !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrEnrolled, configFile)
	}

	if cfg.Work, err = makeWorkFolder(cfg, dir); err != nil {
		return nil, err
	}

	conf, err := tlsconfig.Client(cfg.CAFile)
	if err != nil {
		return nil, err
	}

	key, err := makeKey(filepath.Join(dir, "agent.key"))
	if err != nil {
		return nil, err
	}
	public := key.Public().(ed25519.PublicKey)

	answer, err := client.Enrol(ctx, cfg.Server, conf, siteapi.EnrolRequest{
		Protocol: siteapi.Protocol, Token: cfg.Token, PublicKey: public, Site: cfg.Site, Version: cfg.Version,
	})
	if err != nil {
		return nil, err
	}

	if ids.IsPersonal(answer.Site) && answer.Site != cfg.Site { // its scripts could do more than the policy says
		return nil, fmt.Errorf("the token was for the personal site %.64q; use: consort site connect", answer.Site)
	}

	return writeEnrolment(dir, configFile, cfg, answer, public)
}

// makeWorkFolder returns the absolute path of the work folder, or nothing for the default of local. A relative path is
// relative to dir, as in agent.toml.
func makeWorkFolder(cfg EnrolConfig, dir string) (string, error) {
	work := cfg.Work
	if work == "" && cmp.Or(cfg.Batch.System, systemLocal) == systemLocal {
		return "", nil
	}
	work = cmp.Or(work, "work")
	paths := config.Paths{File: "--work", Dir: dir}
	paths.Resolve("work", &work)
	if err := paths.Err(); err != nil {
		return "", err
	}
	if err := os.MkdirAll(work, 0o700); err != nil {
		return "", fmt.Errorf("create the work directory: %w", err)
	}
	return work, nil
}

// writeEnrolment writes agent.toml for the answer of the coordinators, and a policy that allows nothing if there is
// none.
func writeEnrolment(
	dir, configPath string, cfg EnrolConfig, answer *siteapi.Enrolment, public ed25519.PublicKey,
) (*Enrolled, error) {
	enrolled := &Enrolled{
		Site: answer.Site, Cluster: answer.ClusterID,
		ConfigFile: configPath, PolicyFile: filepath.Join(dir, "policy.toml"),
	}

	sshKey, err := ssh.NewPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("encode the site's key: %w", err)
	}
	enrolled.Fingerprint = ssh.FingerprintSHA256(sshKey)

	f := configFile{
		Servers: []string{strings.TrimRight(cfg.Server, "/")}, Site: answer.Site, Cluster: answer.ClusterID,
		Key: filepath.Join(dir, "agent.key"), State: filepath.Join(dir, "state"), Policy: enrolled.PolicyFile,
		Batch: batchTable{System: cfg.Batch.System, Slots: cfg.Batch.Slots, Cores: cfg.Batch.Cores,
			Memory: config.Size(cfg.Batch.MemoryBytes)},
	}
	f.Batch.System = cmp.Or(f.Batch.System, systemLocal)
	f.Batch.Pack = cfg.Batch.Pack && f.Batch.System != systemLocal // where it has no effect
	f.Work, enrolled.Work, enrolled.System = cfg.Work, cfg.Work, f.Batch.System
	if cfg.CAFile != "" {
		if f.CA, err = filepath.Abs(cfg.CAFile); err != nil {
			return nil, fmt.Errorf("find the CA file: %w", err)
		}
	}

	for _, s := range answer.SFTP {
		pinned, err := parseHostKey(s)
		if err != nil {
			return nil, fmt.Errorf("read the host key of the SFTP server %s: %w", s.Address, err)
		}
		enrolled.HostKeys = slices.Compact(append(enrolled.HostKeys, ssh.FingerprintSHA256(pinned)))
		f.SFTP = append(f.SFTP, sftpTable{Address: s.Address, HostKey: s.HostKey})
	}

	first := []byte(emptyPolicy + policy.UsualPackages(filepath.Join(cmp.Or(cfg.Work, dir), "packages")).Text())
	if err := atomicfile.Create(enrolled.PolicyFile, first, 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}

	var text bytes.Buffer
	enc := toml.NewEncoder(&text).SetIndentTables(false)
	if err := enc.Encode(f); err != nil {
		return nil, fmt.Errorf("write agent.toml: %w", err)
	}
	return enrolled, atomicfile.Create(configPath, text.Bytes(), 0o600)
}

// makeKey returns the key in the file at path. It creates the key if there is none.
func makeKey(path string) (ed25519.PrivateKey, error) {
	if _, err := os.Lstat(path); err == nil {
		return loadKey(path)
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, fmt.Errorf("create the site's key: %w", err)
	}
	block, err := ssh.MarshalPrivateKey(key, "consort site key")
	if err != nil {
		return nil, fmt.Errorf("encode the site's key: %w", err)
	}
	return key, atomicfile.Create(path, pem.EncodeToMemory(block), 0o600)
}

// emptyPolicy is the first policy.toml of a site. It allows nothing.
const emptyPolicy = `# What may run at this site: only what a rule below allows. The coordinators cannot change this
# file. The agent reads it again when it changes. "consort-agent allow NAME" shows a code and adds a rule for it.

format = 1

# [[allow]]
# definition = "probe"
# digest = ["<64 hexadecimal digits>"]   # as "consort definition show probe" prints it
# max_duration = "2h"                     # also: owners, max_cores, max_memory, max_output
`

// ReadToken reads a one-time token from a file, or from standard input when the file is "-".
func ReadToken(file string, stdin io.Reader) (string, error) {
	r := stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
		defer f.Close()
		r = f
	}
	data, err := io.ReadAll(io.LimitReader(r, 4096))
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	token := strings.TrimSpace(usertext.Secret(data))
	if token == "" {
		return "", fmt.Errorf("%s is empty; it must contain the token", file)
	}
	return token, nil
}
