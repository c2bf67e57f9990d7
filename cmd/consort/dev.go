//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"consort/agent/personal"
	"consort/cmd/consort/cli"
	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/notify"
	"consort/examples"
	"consort/shared/definition"
	"consort/shared/interrupt"
	"consort/shared/packages/solve"
	"consort/shared/telemetry"
)

// stopTimeout is the longest time that a server may take to stop.
const stopTimeout = 5 * time.Second

// serverFlags are the flags of "consort dev".
type serverFlags struct {
	data, http, sftp, peer, metrics, config, token, tokenFile, logLevel string
	definitions                                                         []string
	publish, open                                                       bool
	place                                                               personal.Place // with --batch
}

func newDevCommand() *cobra.Command {
	var f serverFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Try Consort on this machine: a server and a site in one process",
		Long: `Run a server and a site in one process, to try Consort or to write job definitions. The site is called
"local" and runs jobs as processes on this machine.

Your own account needs no login. Other accounts on this machine are guests: they can run the examples, but cannot see
your jobs or manage the server. Other machines cannot reach it. Through an ssh tunnel, log in with the printed link.

With --token-file, every request needs the token, and --http may be an address that other machines can reach.

With --batch, on a login node, the site is your own account: jobs run in the batch system, and "consort run" can use
your modules and files. The server creates a token, logs you in, and prints how to reach its pages through ssh.

When the server is ready, it prints the URL to open in a browser, and one line for scripts on standard output:

    ready http=http://127.0.0.1:8080 sftp=127.0.0.1:2222 peer=127.0.0.1:… metrics=127.0.0.1:…

Ctrl-C stops it. Running jobs continue, and the next start collects their results. Everything is stored in the data
directory. There, agent/policy.toml says what the site may run; you can change it.`,
		Example: `  consort dev
  consort dev --definitions ./my-codes
  consort dev --data /tmp/trial --http 127.0.0.1:0 --sftp 127.0.0.1:0`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.readAccessFlags(); err != nil {
				return err
			}
			if err := f.prepareForBatch(cmd); err != nil {
				return err
			}
			return runDev(cmd.Context(), &f, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.data, "data", "", "data `directory` (default: consort/dev in $XDG_STATE_HOME or ~/.local/state)")
	flags.StringVar(&f.http, "http", "127.0.0.1:8080", "`address` of the HTTP API; port 0 takes any free one")
	flags.StringVar(&f.sftp, "sftp", "127.0.0.1:2222", "`address` of the SFTP server that receives the results")
	flags.StringVar(&f.peer, "peer", "", "`address` for other coordinators")
	flags.StringVar(&f.metrics, "metrics", "127.0.0.1:0", "`address` of /metrics, /healthz and /readyz")
	flags.StringArrayVar(&f.definitions, "definitions", nil, "`directory` with more job definitions; repeatable")
	flags.BoolVar(&f.publish, "publish", false, "allow new codes to be published without a login; "+
		"those codes run under your account")
	flags.BoolVar(&f.open, "open", false, "let everybody on this machine manage the server, and so run programs as you")
	flags.StringVar(&f.tokenFile, "token-file", "", "require the token in this `file` from every client")
	flags.StringVar(&f.token, "token", "", "require this `token`; other accounts can see it, so prefer --token-file")
	flags.StringVar(&f.config, "config", "", "coordinator.toml `file` with data, tokens, origins, definitions and more")
	flags.StringVar(&f.place.Batch, "batch", "", "run jobs in this batch `system`, such as slurm")
	flags.StringVar(&f.place.Work, "work", "", "with --batch: `directory` for jobs and packages, visible to the "+
		"compute nodes")
	flags.StringVar(&f.place.Account, "account", "", "with --batch: `name` of the account to charge for jobs")
	flags.StringVar(&f.place.Partition, "partition", "", "with --batch: `name` of the default partition")
	flags.StringVar(&f.place.QOS, "qos", "", "with --batch: `name` of the default quality of service")
	flags.StringVar(&f.place.Constraint, "constraint", "", "with --batch: `features` that nodes must have by default")
	flags.StringVar(&f.logLevel, "log-level", "warn", "debug, info, warn or error")
	return cmd
}

func runDev(ctx context.Context, f *serverFlags, out, messages io.Writer) error {
	logger, err := newLogger(messages, "text", f.logLevel)
	if err != nil {
		return err
	}
	cfg, dir, err := devConfig(f, logger)
	if err != nil {
		return err
	}
	if !hasTerminal() { // closing its window ends the server, like any other command
		defer interrupt.SurviveHangup(logger)()
	}
	ownToken := f.token
	if f.token == "" && !f.open {
		if err := reserveForOwner(&cfg); err != nil {
			return err
		}
		ownToken = cfg.Owner.Token
	}
	for i := range cfg.Definitions {
		addPackages(ctx, &cfg.Definitions[i], messages)
	}
	coordinator.SetThreads()
	keepBelowMemoryCap()
	endOnDiskFault(cfg.Dir, "start this node again")
	server, err := coordinator.Start(ctx, cfg)
	if err != nil {
		return ignoreStop(ctx, err)
	}

	site := &localSite{
		dir: filepath.Join(dir, "agent"), hiddenDir: cfg.Dir, server: server, token: ownToken, logger: logger,
		place: &f.place,
	}
	err = site.start(ctx)
	base := "http://" + localAddress(server.Addresses().HTTP)
	steps := firstSteps(ownCommand(), base, f.token != "")
	if err == nil && cfg.Owner != nil {
		var login string
		login, err = offerOwnerLogin(cfg, base, messages)
		steps += login
	}
	if err == nil && f.place.Batch != "" {
		var logOut func() error
		logOut, err = cli.New("").UseServer(base, devUser, f.token)
		defer logOut()
		steps = batchSteps(ownCommand(), localAddress(server.Addresses().HTTP), dir)
	}
	if err == nil {
		printReady(out, messages, server, steps)
		err = waitForFirst(ctx, server.Wait, site.wait)
	}

	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return errors.Join(ignoreStop(ctx, err), site.stop(), server.Stop(stop))
}

func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	tty.Close()
	return true
}

// ignoreStop returns nil if err only reports that the user stopped the program. Other errors are returned unchanged.
func ignoreStop(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		return nil
	}
	return err
}

// devConfig makes the coordinator's configuration and returns the data folder. Flags override the file of --config.
func devConfig(f *serverFlags, logger *slog.Logger) (cfg coordinator.Config, dir string, err error) {
	cfg = coordinator.Config{
		HTTP: f.http, SFTP: f.sftp, Metrics: f.metrics, LocalOnly: true, Cluster: coordinator.ClusterConfig{Peer: f.peer},
		Definitions: []definitions.Folder{exampleFolder()}, Version: telemetry.Version().Version, Logger: logger,
		Auth:     auth.Config{Anonymous: true, AnonymousOperator: true, AnonymousAuthor: f.publish, OwnSite: siteName},
		Webhooks: notify.Webhooks{Local: true}, PrivateLogins: true,
	}
	if f.config != "" {
		file, err := loadConfig(f.config, logger)
		if err != nil {
			return cfg, "", err
		}
		dir = file.Data
		cfg.Auth.Tokens = file.AuthConfig().Tokens
		cfg.Authority, cfg.Mail = file.Authority, file.MailConfig()
		cfg.Origins, cfg.Web, cfg.OpusURL = file.Origins, file.Web, file.OpusURL
		f.definitions = append(file.Definitions, f.definitions...)
	}
	if f.data != "" || dir == "" {
		if dir, err = dataDir(f.data); err != nil {
			return cfg, "", err
		}
	}

	if f.token != "" {
		cfg.Auth.Anonymous, cfg.Auth.AnonymousOperator, cfg.LocalOnly = false, false, false
		cfg.Auth.Tokens = append(cfg.Auth.Tokens, auth.Token{Name: devUser, SHA256: auth.HashToken(f.token), Operator: true})
	}
	for _, d := range f.definitions {
		if info, err := os.Stat(d); err != nil || !info.IsDir() {
			return cfg, "", fmt.Errorf("--definitions %s: not a directory", d)
		}
		cfg.Definitions = append(cfg.Definitions, definitions.Folder{Name: d, FS: os.DirFS(d)})
	}

	if cfg.Auth.Anonymous && !isLoopback(f.http) {
		return cfg, "", fmt.Errorf("--http %s: other machines could use this server without a token; "+
			"add --token-file FILE, or listen on this machine only, such as --http 127.0.0.1:8080", f.http)
	}
	cfg.Dir = filepath.Join(dir, "coordinator")
	return cfg, dir, nil
}

// addPackages does for the definitions in a folder what "consort definition publish" does. The server reports those
// that have errors.
func addPackages(ctx context.Context, folder *definitions.Folder, messages io.Writer) {
	folder.Packages = definitions.PackageFiles{}
	dirs, _ := folder.DefinitionDirs()
	for _, dir := range dirs {
		bundle, err := definition.Load(folder.FS, dir)
		if err != nil || bundle.Definition.Packages == nil {
			continue
		}
		own := &solve.Project{Dir: filepath.Join(folder.Name, dir), Bundle: bundle, Note: func(text string) {
			fmt.Fprintf(messages, "%s: %s\n", bundle.Definition.Name, text)
		}}
		if err = own.Lock(ctx, nil); err == nil {
			err = own.Fetch(ctx, own.Bundle.Definition.Lock.All(), nil)
		}
		if err != nil {
			own.Note(err.Error())
			continue
		}
		for _, p := range own.Bundle.Definition.Lock.All() {
			folder.Packages[p.SHA256] = own.Path(p)
		}
	}
}

// exampleFolder returns the job definitions that are part of the program.
func exampleFolder() definitions.Folder {
	return definitions.Folder{Name: "examples", FS: examples.FS, BuiltIn: true}
}

// isLoopback reports whether only this machine can reach an address. It accepts malformed addresses, since listening on
// them fails later with a better message.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err != nil || host == "localhost" || ip != nil && ip.IsLoopback()
}

// localAddress returns the address at which clients on this machine reach a listener. A listener on all addresses, such
// as 0.0.0.0, is reached at 127.0.0.1.
func localAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return address
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// dataDir returns the data folder: the given one, or a default one below the user's home.
func dataDir(given string) (string, error) {
	if given != "" {
		return filepath.Abs(given)
	}
	if state := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, "consort", "dev"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("no default data directory: %w; choose one with --data", err)
	}
	return filepath.Join(home, ".local", "state", "consort", "dev"), nil
}

func newLogger(w io.Writer, format, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: use debug, info, warn or error", level)
	}
	return telemetry.NewLogger(w, format, l)
}

// waitForFirst waits until one of the parts ends, and returns its error.
func waitForFirst(ctx context.Context, parts ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(parts))
	for _, wait := range parts {
		go func() { ended <- wait(ctx) }()
	}
	return <-ended
}

// readyLine returns the line that scripts wait for, with the addresses for clients on this machine.
func readyLine(scheme string, a coordinator.Addresses) string {
	line := fmt.Sprintf("ready http=%s://%s sftp=%s peer=%s", scheme,
		localAddress(a.HTTP), localAddress(a.SFTP), localAddress(a.Peer))
	if a.Metrics != "" {
		line += " metrics=" + localAddress(a.Metrics)
	}
	return line
}

// printReady prints what a person reads first, and then the line for scripts.
func printReady(out, messages io.Writer, server *coordinator.Server, steps string) {
	a := server.Addresses()
	fmt.Fprint(messages, steps)
	for _, p := range server.DefinitionErrors() {
		fmt.Fprintf(messages, "This job definition has an error and was not published: %s\n", p)
	}
	for _, warning := range server.DefinitionWarnings() {
		fmt.Fprintf(messages, "Warning: %s\n", warning)
	}
	if notice := server.WaitingDefinitions(); notice != "" {
		fmt.Fprintf(messages, "The data directory is from an older version, so %s\n", notice)
	}
	fmt.Fprintln(out, readyLine("http", a))
}
