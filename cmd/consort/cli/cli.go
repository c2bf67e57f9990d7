// Package cli contains the commands of consort that call a server: jobs, results, definitions, sites and
// provenance. They parse flags and print results; package userapi makes the HTTP calls.
//
// Data goes to standard output, messages to standard error. The commands that run a server are in package main.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/failover"
	"consort/shared/flagvalue"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// Environment variables that replace flags.
const (
	envServer    = "CONSORT_SERVER"
	envToken     = "CONSORT_TOKEN"
	envTokenFile = "CONSORT_TOKEN_FILE"
)

// DefaultServer is where consort dev listens.
const DefaultServer = "http://127.0.0.1:8080"

// App is one invocation of the program.
type App struct {
	In       io.Reader
	Out, Err io.Writer
	Getenv   func(string) string
	Version  string // of the program; its first word goes into the User-Agent

	system                   system
	server, token, tokenFile string
	caFile                   string // the flag --ca of the commands that have it
	output                   outputFormat
	quiet                    bool
	loggedInTo               string  // the server whose stored login is used
	logEnd                   *logEnd // set once the logs of a job are copied
	acceptsOlderServer       bool    // the command is one of "consort cluster"

	python *pythonCall // set if the Python package has called the program
}

// New returns an App with the streams and the environment of this process.
func New(version string) *App {
	return &App{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv, Version: version, system: thisSystem()}
}

// Root makes the root command with the global flags and all commands of this package.
func (a *App) Root() *cobra.Command {
	root := &cobra.Command{
		Use:           "consort",
		Short:         "Run astronomy codes on the clusters of several observatories",
		Long:          rootHelp,
		Version:       a.Version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs,
		RunE:          requireSubcommand,

		SuggestionsMinimumDistance: 2,
		PersistentPreRunE:          flagvalue.ExpandHome,
	}
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return usageError(cmd, "%v", err) })
	flags := root.PersistentFlags()
	flags.StringVar(&a.server, "server", "", "`URL` of the server (default: $"+envServer+", then the server of "+
		"your last login, then "+DefaultServer+")")
	flags.StringVar(&a.token, "token", "", "access `token`; prefer --token-file, because other users of this "+
		"machine can see command lines")
	flags.StringVar(&a.tokenFile, "token-file", "", "`file` with the access token; the file must be readable only "+
		"by you")
	flags.VarP(&a.output, "output", "o", "`format` of the output: table or json")
	flags.BoolVarP(&a.quiet, "quiet", "q", false, "print only errors and important warnings on standard error")
	must(root.RegisterFlagCompletionFunc("output", fixedWords("table", "json")))

	opus := commandGroup("opus", "Switch from OPUS", "Move an installation of OPUS to this federation.", a.opusImportCommand())
	run := a.newScriptRun().cmd
	groupOptions(run, runOptions)
	addGroup(root, "use", "Run jobs and use their results:",
		run, a.sbatchCommand(), a.projectStatusCommand(), a.jobCommand(), a.sweepCommand(), a.provCommand(),
		a.crateCommand(), a.reproduceCommand(),
		a.uploadCommand(), a.usageCommand())
	addGroup(root, "codes", "Find codes and sites, and publish your own code:",
		a.definitionCommand(), a.siteCommand(), a.examplesCommand())
	addGroup(root, "login", "Log in:",
		a.loginCommand(), a.logoutCommand(), a.tokenCommand(), a.credentialCommand(), a.keyCommand())
	addGroup(root, "accounts", "Manage users and rights:",
		a.userCommand(), a.groupCommand(), a.accessCommand(), a.budgetCommand(), a.auditCommand())
	addGroup(root, GroupServe, "Run a server:", a.clusterCommand(), a.announcementCommand(), opus)
	root.AddCommand(a.versionCommand(), a.pythonCommand())
	addHelpEnd(root)
	flagvalue.ShowPlainSwitches(root)
	return root
}

// Run executes a command line, prints its error, and returns the exit status.
func (a *App) Run(ctx context.Context, root *cobra.Command, args []string) int {
	started := false
	markStart(root, &started)
	root.SetArgs(args)

	err := root.ExecuteContext(ctx)
	var withStatus *statusError
	if err != nil && !started && !errors.As(err, &withStatus) {
		err = usageError(nil, "%v", err) // cobra refused flags or arguments
	}
	return a.reportError(err)
}

// markStart makes cmd and all commands below it set started when they run. Errors before that are wrong usage.
func markStart(cmd *cobra.Command, started *bool) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			*started = true
			return run(cmd, args)
		}
	}
	for _, c := range cmd.Commands() {
		markStart(c, started)
	}
}

// commandGroup makes a command that only contains others.
func commandGroup(use, short, long string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Args: cobra.ArbitraryArgs, RunE: requireSubcommand,
		SuggestionsMinimumDistance: 2,
	}
	cmd.AddCommand(children...)
	return cmd
}

// requireSubcommand prints the help, or an error if the subcommand does not exist.
func requireSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	text := fmt.Sprintf("unknown command %q of %s", args[0], cmd.CommandPath())
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		text += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return usageError(cmd, "%s", text)
}

// argumentCount accepts least to most arguments; most < 0 is no limit. Other numbers are wrong usage.
func argumentCount(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		expected := strings.TrimSuffix(cmd.UseLine(), " [flags]")
		switch {
		case len(args) < least:
			return usageError(cmd, "too few arguments; expected: %s", expected)
		case most >= 0 && len(args) > most:
			return usageError(cmd, "too many arguments, starting at %q; expected: %s", args[most], expected)
		}
		return nil
	}
}

// client makes a client from the flags and the environment, or from the call of Python.
func (a *App) client() (*userapi.Client, error) {
	if a.python == nil {
		return a.clientFor(userapi.Config{AcceptsOlderServer: a.acceptsOlderServer})
	}
	cfg, err := a.python.connection()
	if err != nil {
		return nil, err
	}
	return a.newClient(cfg)
}

// clientFor makes a client for the server and with the token of the flags, the environment or the login.
func (a *App) clientFor(cfg userapi.Config) (c *userapi.Client, err error) {
	if cfg.Server, err = a.serverURL(); err != nil {
		return nil, err
	}
	if cfg.Token, err = a.accessToken(cfg.Server); err != nil {
		return nil, err
	}
	cfg.IsOwn = a.isOwnServer(cfg.Server)
	return a.newClient(cfg)
}

func (a *App) newClient(cfg userapi.Config) (*userapi.Client, error) {
	version, _, _ := strings.Cut(a.Version, " ")
	cfg.UserAgent = "consort/" + version
	cfg.LearnNodes, cfg.NodesFile = true, a.nodesFile(cfg.Server)
	var last atomic.Value // parallel transfers wait for the same reason
	cfg.OnWait = func(text string) {
		if last.Swap(text) != text {
			a.notify("Waiting: %s.", text)
		}
	}
	if a.python == nil {
		authority, err := a.trustedAuthority(cfg.Server)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = withSystemRoots(authority)
	}
	c, err := userapi.New(cfg)
	if err != nil {
		return nil, usageError(nil, "%v", err)
	}
	u, err := url.Parse(c.Server())
	if cfg.Token+cfg.Password != "" && err == nil && u.Scheme == "http" && !failover.IsLoopback(u.Hostname()) {
		a.notify("Warning: the token is sent to %s unencrypted. Use https.", u.Host)
	}
	return c, nil
}

// serverURL returns the server that the flags, the environment or the last login name.
func (a *App) serverURL() (string, error) {
	if server := cmp.Or(a.server, a.Getenv(envServer)); server != "" {
		return server, nil
	}
	l, err := a.readLogins()
	if err != nil {
		return "", err
	}
	return cmp.Or(l.Current, DefaultServer), nil
}

// isOwnServer reports whether a server must be a program of the user's account: it was one at the login, or the user
// has named no server.
func (a *App) isOwnServer(server string) bool {
	isNamed := cmp.Or(a.server, a.Getenv(envServer)) != ""
	l, err := a.readLogins()
	if err != nil { // a command that needs the file reports it
		return !isNamed
	}
	return l.Servers[withoutSlash(server)].IsOwn || !isNamed && l.Current == ""
}

// accessToken returns the token that the flags, the environment or the login at a server give; "" for anonymous calls.
func (a *App) accessToken(server string) (string, error) {
	file := a.tokenFile
	switch {
	case a.token != "" && a.tokenFile != "":
		return "", usageError(nil, "--token and --token-file cannot be used together")
	case a.token != "":
		return a.token, nil
	case file == "" && a.Getenv(envToken) != "":
		return a.Getenv(envToken), nil
	case file == "":
		file = a.Getenv(envTokenFile)
	}
	if file != "" {
		return a.ReadTokenFile(file)
	}

	l, err := a.readLogins()
	if err != nil {
		return "", err
	}
	token := l.Servers[withoutSlash(server)].Token
	if token != "" {
		a.loggedInTo = server
	}
	return token, nil
}

// ReadTokenFile returns the token in a file, which only its owner may be able to read.
func (a *App) ReadTokenFile(path string) (string, error) {
	text, err := a.readSecretFile(path)
	return strings.TrimSpace(usertext.Secret(text)), err
}

// completionList asks the server for the words that complete an argument.
type completionList func(context.Context, *userapi.Client) ([]cobra.Completion, error)

// completeFromServer makes a completion function. It gives up after two seconds and prints no errors, since both
// would disturb the user's shell.
func (a *App) completeFromServer(list completionList) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		a.quiet = true
		c, err := a.clientFor(userapi.Config{RetryFor: -1})
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
		defer cancel()
		found, err := list(ctx, c)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeArguments sets the completion of each command of a group that takes arguments.
func completeArguments(group *cobra.Command, complete cobra.CompletionFunc) {
	for _, cmd := range group.Commands() {
		if cmd.Use != cmd.Name() { // the arguments follow the name
			cmd.ValidArgsFunction = complete
		}
	}
}

// fixedWords completes a flag that has a fixed set of values.
func fixedWords(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}

func (a *App) completeJobs() cobra.CompletionFunc {
	return a.completeFromServer(func(ctx context.Context, c *userapi.Client) ([]cobra.Completion, error) {
		list, err := c.Jobs(ctx, userapi.JobQuery{Limit: 100})
		var found []cobra.Completion
		for _, j := range list.Jobs {
			found = append(found, cobra.CompletionWithDesc(safeLine(j.ID), safeLine(cmp.Or(j.Script, j.Definition)+" "+j.Phase)))
		}
		return found, err
	})
}

func (a *App) completeDefinitions() cobra.CompletionFunc {
	return a.completeFromServer(func(ctx context.Context, c *userapi.Client) ([]cobra.Completion, error) {
		list, err := c.Definitions(ctx)
		var found []cobra.Completion
		for _, d := range list.Definitions {
			found = append(found, cobra.CompletionWithDesc(safeLine(d.Name), safeLine(d.Title)))
		}
		return found, err
	})
}

// must panics on an error that only a mistake in this program can cause, such as a flag that does not exist.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (a *App) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the versions of this program and of the server",
		Long: `Print the version of this program, and the server's version, cluster id and authority (the base URL of its provenance
identifiers).

If the server cannot be reached, the command prints a message and still succeeds.`,
		Example: "  consort version\n  consort version -o json",
		Args:    argumentCount(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.clientFor(userapi.Config{RetryFor: -1, AcceptsOlderServer: true})
			if err != nil {
				return err
			}
			defer c.Close()
			both := struct {
				Client string           `json:"client"`
				Server *userapi.Version `json:"server,omitempty"`
			}{Client: a.Version}
			if server, err := c.Version(cmd.Context()); err == nil {
				both.Server = server
			} else if cmd.Context().Err() != nil {
				return err
			} else {
				a.notify("%v", err)
			}
			if a.output == jsonFormat {
				return a.printJSON(both)
			}
			facts := [][2]string{{"consort", both.Client}}
			if s := both.Server; s != nil {
				facts = append(facts,
					[2]string{"server", s.Version}, [2]string{"cluster", s.ClusterID}, [2]string{"authority", s.Authority})
			}
			return a.printFacts(facts)
		},
	}
}
