//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/pelletier/go-toml/v2"

	"consort/agent"
	"consort/agent/personal"
	"consort/agent/policy"
	"consort/cmd/consort/cli"
	"consort/coordinator"
	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
	"consort/shared/original"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/telemetry"
	"consort/shared/userapi"
)

// localSite is the site of "consort dev". Its agent runs in this process and enrols like that of any other site.
type localSite struct {
	dir       string // the agent's files
	hiddenDir string // the coordinator's files, which jobs must not see
	server    *coordinator.Server
	token     string
	place     *personal.Place
	logger    *slog.Logger

	cancel    context.CancelFunc
	following sync.WaitGroup
	ended     chan struct{}
	err       error
}

// siteName is the name of the site of "consort dev".
const siteName = original.Site

func (s *localSite) start(ctx context.Context) error {
	a := s.server.Addresses()
	base := "http://" + localAddress(a.HTTP)
	client, err := userapi.New(userapi.Config{Server: base, Token: s.token})
	if err != nil {
		return err
	}
	cfg, err := s.loadOrEnrol(ctx, client, base)
	if err != nil {
		return fmt.Errorf("enrol the local site: %w", err)
	}

	if err := linkPersonal(ctx, client, cfg); err != nil {
		s.logger.Warn("jobs of consort sbatch will run in a copy of the project, unless you add --chdir", "error", err)
	}

	// Ports may have changed since the last start. The host key must be the same.
	cfg.Servers = []string{base}
	cfg.SFTP = []siteapi.SFTP{{Address: localAddress(a.SFTP), HostKey: cfg.SFTP[0].HostKey}}
	cfg.Version = telemetry.Version().Version
	cfg.Logger = s.logger.With("part", "agent")
	cfg.Hide = []string{s.hiddenDir}
	if key, file, err := cli.New("").OpenKey(); err != nil {
		s.logger.Warn("cannot open your key, so consort run will not work", "error", err)
	} else if err := s.allowOwner(ctx, cfg, key.Public()); err != nil {
		return fmt.Errorf("write the local site's policy: %w", err)
	} else {
		cfg.Hide, cfg.OwnKey = append(cfg.Hide, filepath.Dir(file)), key.Public()
		cfg.Originals = cli.New("").Originals()
	}

	allowAll := func(ctx context.Context) error {
		list, err := client.Definitions(ctx)
		if err != nil {
			return err
		}
		return allowPublished(cfg.Policy, list.Definitions)
	}
	allowed := s.server.DefinitionsVersion()
	if err := allowAll(ctx); err != nil {
		return fmt.Errorf("write the local site's policy: %w", err)
	}

	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s.cancel, s.ended = cancel, make(chan struct{})
	s.following.Go(func() { s.followDefinitions(run, allowed, allowAll) })
	go func() {
		defer close(s.ended)
		s.err = agent.Run(run, cfg)
	}()
	return nil
}

// followDefinitions calls allowAll after each change of the definitions, until ctx ends.
func (s *localSite) followDefinitions(ctx context.Context, allowed uint64, allowAll func(context.Context) error) {
	for retry.Sleep(ctx, time.Second) == nil {
		now := s.server.DefinitionsVersion()
		if now == allowed {
			continue
		}
		allowed = now
		if err := allowAll(ctx); err != nil && ctx.Err() == nil {
			s.logger.Warn("cannot add new definitions to the local site's policy", "error", err)
		}
	}
}

// loadOrEnrol loads the agent's configuration. At the first start, it enrols the site before.
func (s *localSite) loadOrEnrol(ctx context.Context, client *userapi.Client, base string) (agent.Config, error) {
	file := filepath.Join(s.dir, "agent.toml")
	_, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		err = s.enrol(ctx, client, base)
	}
	if err != nil {
		return agent.Config{}, err
	}
	return agent.LoadConfig(file)
}

func (s *localSite) enrol(ctx context.Context, client *userapi.Client, base string) (err error) {
	e, first := agent.EnrolConfig{Server: base, Dir: s.dir, Site: siteName, Version: telemetry.Version().Version}, firstPolicy
	if s.place.Batch != "" {
		if first, err = s.asPersonal(&e); err != nil {
			return err
		}
	}
	invitation, err := client.AddSite(ctx, userapi.AddSite{Name: siteName, Title: "this machine", Personal: s.place.Batch != ""})
	if err != nil {
		return err
	}
	if err := s.writePolicy(first); err != nil {
		return err
	}
	e.Token = invitation.Token
	_, err = agent.Enrol(ctx, e)
	return err
}

// writePolicy creates the site's policy if there is none.
func (s *localSite) writePolicy(text string) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	err := atomicfile.Create(filepath.Join(s.dir, "policy.toml"), []byte(text), 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// firstPolicy is the policy of a new site. Inputs may come from every public address.
const firstPolicy = `# What may run at the site of "consort dev". You can change this file. The server adds a rule for
# every published definition that is not named here, one for your scripts, and the table for packages. It changes nothing
# else. To turn one of these off, put # before each of its lines.

format = 1

[fetch]
urls = ["https://*/", "http://*/"]
`

// allowPublished adds a rule to the policy for each definition that it does not name, and [packages].
func allowPublished(path string, definitions []userapi.DefinitionSummary) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	own, _ := personal.OwnRule(path) // the agent reports an error
	placement, _ := toml.Marshal(policy.Rule{
		Account: own.Account, Partition: own.Partition, QOS: own.QOS, Options: personal.Constraints(own),
	})
	before := len(text)
	if !bytes.Contains(text, []byte("[packages]")) {
		text = append(text, policy.UsualPackages(filepath.Join(filepath.Dir(path), "packages")).Text()...)
	}
	for _, d := range definitions {
		named := regexp.MustCompile(`definition\s*=\s*["']` + regexp.QuoteMeta(d.Name) + `["']`)
		if !named.Match(text) {
			text = fmt.Appendf(text, "\n[[allow]]\ndefinition = %q\nversion = [%q]\ndrafts = true\n",
				d.Name, policy.AnyVersion)
			text = append(text, placement...)
		}
	}
	return changePolicy(path, text[:before], text)
}

// ownKeyMark follows the key that allowScripts has written.
const ownKeyMark = ` # of the user who has started "consort dev"`

var ownKey = lazyregexp.New(`\["[^"]*"\]` + ownKeyMark)

// allowScripts gives the policy a rule with the user's key, in place of an earlier key.
func allowScripts(path, key string) error {
	before, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	keys := fmt.Appendf(nil, "[%q]%s", key, ownKeyMark)
	text := ownKey.ReplaceAllLiteral(before, keys)
	if !bytes.Contains(text, []byte(key)) {
		text = fmt.Appendf(text, "\n[[allow]]\nscripts = true\nkeys = %s\n", keys)
	}
	return changePolicy(path, before, text)
}

// changePolicy leaves a policy with an error as it is; the agent reports the error.
func changePolicy(path string, before, text []byte) error {
	if _, err := policy.Parse(path, text); err != nil || bytes.Equal(text, before) {
		return nil
	}
	return atomicfile.Write(path, text, 0o600)
}

// wait waits until the agent fails, and returns its error, or until ctx ends.
func (s *localSite) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-s.ended:
		return fmt.Errorf("the local site's agent: %w", s.err)
	}
}

// stop ends the agent. Running jobs continue.
func (s *localSite) stop() error {
	if s.cancel == nil {
		return nil
	}
	s.cancel()
	s.following.Wait()
	<-s.ended
	return s.err
}
