package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/move"
	"consort/cmd/consort/cli/move/installation"
	"consort/shared/opus"
)

func (a *App) opusImportCommand() *cobra.Command {
	var (
		from           installation.Config
		settings, zone string
		options        move.Config
	)
	cmd := command("import FOLDER --settings FILE", "Import the codes, users and jobs of an OPUS installation",
		`Import the codes, users, tokens, rights, jobs and files of OPUS into a running server. FOLDER is VAR_PATH in the
OPUS settings. Nothing is written there, and OPUS can keep running. Only operators can do this.

You can interrupt and repeat the command: it adds what is new, replaces the jobs that had not ended, and completes
the jobs that lack files or links. At the end, it prints the commands to run at the sites, and the lines for
coordinator.toml and for the proxy at the old URL.

The exit status is 1 if a code, a user, a job or a file was left out.`,
		`  consort opus import /var/opt/opus --settings /opt/opus/.env --zone Europe/Paris --dry-run
  consort opus import /var/opt/opus --settings settings_local.py --database opus.sql`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) (err error) {
			if settings == "" {
				return usageError(cmd, "give the OPUS settings file (.env or settings_local.py) with --settings")
			}
			if from.Zone, err = time.LoadLocation(cmp.Or(zone, "Local")); err != nil {
				return usageError(cmd, "--zone: this machine does not know the time zone %q; expected a name such "+
					"as Europe/Paris", zone)
			}
			text, err := os.ReadFile(settings)
			if err != nil {
				return err
			}
			if from.Settings, err = installation.ParseSettings(text); err != nil {
				return fmt.Errorf("%s: %w", settings, err)
			}
			if zone == "" {
				a.notify("Times in OPUS are read in this machine's time zone, %s. Use --zone to choose another.",
					time.Now().Format("MST"))
			}
			from.Folder = args[0]
			return adviseOperator(a.importOpus(cmd.Context(), from, options))
		})
	flags := cmd.Flags()
	flags.StringVar(&settings, "settings", "", "`file` with the settings of OPUS: .env, or settings_local.py, which is not run")
	flags.StringVar(&from.Database, "database", "", "SQLite `file`, or the plain output of pg_dump (default: db/job_database.db in FOLDER)")
	flags.StringVar(&zone, "zone", "", "time `zone` of the old server, such as Europe/Paris (default: the zone of this machine)")
	flags.StringVar(&options.InputPrefix, "input-prefix", "", opus.InputPrefixUsage+" (default: what the newest job got)")
	flags.BoolVar(&options.DryRun, "dry-run", false, "read and check everything, but change nothing")
	return cmd
}

// opusReport is the output of an import in JSON.
type opusReport struct {
	*move.Summary
	DryRun bool        `json:"dryRun"`
	Notes  []move.Note `json:"notes"`
	// Lines for coordinator.toml and for the proxy.
	Coordinator []string `json:"coordinator"`
	Nginx       []string `json:"nginx"`
	Apache      []string `json:"apache"`
}

func (a *App) importOpus(ctx context.Context, from installation.Config, options move.Config) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	in, err := installation.Open(ctx, from)
	if err != nil {
		return err
	}
	defer in.Close()

	report, progress := opusReport{DryRun: options.DryRun, Notes: []move.Note{}}, a.newMeter()
	options.From, options.To, options.Progress = in, c, progress.show
	options.Note = func(n move.Note) {
		if n.LeftOut || a.output == jsonFormat {
			report.Notes = append(report.Notes, n)
			return
		}
		progress.clear()
		fmt.Fprintln(a.Out, noteLine(n))
	}
	report.Summary, err = move.Run(ctx, options)
	progress.clear()
	if err != nil {
		if report.Versions.Added+report.Users.Added+report.Jobs.Added > 0 && !options.DryRun {
			a.notify("The import has stopped after %d new jobs. Run the same command again to continue.", report.Jobs.Added)
		}
		return cmp.Or(ctx.Err(), err)
	}
	report.addLines(from.Settings, c.Server())
	if a.output == jsonFormat {
		err = a.printJSON(report)
	} else {
		err = a.printOpusReport(report, from.Settings)
	}
	if err == nil && !report.Complete() {
		return &statusError{status: exitFailure, message: "some items were not imported; correct the reported " +
			"problems, and run the command again"}
	}
	return err
}

func noteLine(n move.Note) string { return safeLine(n.Kind + " " + n.Name + ": " + n.Text) }

// addLines adds the lines that make the old address lead to the server.
func (r *opusReport) addLines(s installation.Settings, server string) {
	r.Coordinator = []string{"opus_url = " + strconv.Quote(s.BaseURL)}
	if s.AllowAnonymous {
		r.Coordinator = append(r.Coordinator, "anonymous = true")
	}
	old, _ := url.Parse(s.BaseURL) // the settings have checked it
	routes := [][2]string{{old.EscapedPath() + "/", server + "/opus/"}}
	if s.Endpoint != "/rest" && s.Endpoint != "/uws" && s.Endpoint != "/" {
		routes = append([][2]string{{old.EscapedPath() + s.Endpoint + "/", server + "/opus/uws/"}}, routes...)
	}
	for _, route := range routes {
		r.Nginx = append(r.Nginx, "location "+route[0]+" {",
			"    proxy_pass "+route[1]+";",
			"    proxy_redirect off; proxy_ssl_server_name on;",
			"    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;",
			"    proxy_http_version 1.1; proxy_read_timeout 120s;",
			"    proxy_buffering off; proxy_request_buffering off; client_max_body_size 0;",
			"}")
		r.Apache = append(r.Apache, "ProxyPass "+route[0]+" "+route[1]+" nocanon timeout=120")
	}
	if strings.HasPrefix(server, "https:") {
		r.Apache = append(r.Apache, "SSLProxyEngine on")
	}
}

func (a *App) printOpusReport(r opusReport, s installation.Settings) error {
	var rows [][]string
	for i, c := range []move.Counts{r.Versions, r.Users, r.Applications, r.Jobs} {
		row := []string{[]string{"versions of codes", "users", "applications", "jobs"}[i]}
		for _, n := range []int{c.Added, c.Replaced, c.Kept, c.Deleted, c.LeftOut} {
			row = append(row, strconv.Itoa(n))
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(a.Out)
	if err := a.printTable([]string{"OF OPUS", "ADDED", "REPLACED", "ALREADY HERE", "DELETED HERE", "LEFT OUT"}, rows); err != nil {
		return err
	}

	var text strings.Builder
	section := func(title, start string, lines []string, end string) {
		if len(lines) > 0 {
			fmt.Fprintf(&text, "\n%s\n", title)
		}
		for _, line := range lines {
			fmt.Fprintf(&text, "  %s\n", safeLine(start+line+end))
		}
	}
	stored := r.Stored
	fmt.Fprintf(&text, "\nInputs and results in OPUS: %d with %s; %d imported, %d deleted here, %d unused, %d left out.\n",
		stored.Files, bytesText(stored.Bytes), stored.Imported, stored.DeletedHere, stored.Unused, stored.LeftOut)
	if stored.Gone > 0 {
		fmt.Fprintf(&text, "Further files that OPUS has recorded, but no longer has: %d.\n", stored.Gone)
	}
	fmt.Fprintf(&text, "Files and logs that this run has read: %d with %s; %d changed since OPUS stored them.\n", r.Files,
		bytesText(r.Bytes), r.ChangedFiles)
	if r.IdleCallers > 0 {
		fmt.Fprintf(&text, "OPUS users who get no account, because they have no jobs and no roles: %d.\n", r.IdleCallers)
	}
	if r.EndedTokens+r.DisabledUsers > 0 {
		fmt.Fprintf(&text, "Replaced or deleted in OPUS since an earlier import: %d tokens are revoked, %d users "+
			"are disabled.\n",
			r.EndedTokens, r.DisabledUsers)
	}
	if !s.CheckOwner {
		text.WriteString("CHECK_OWNER was off in OPUS, so all callers can read the imported jobs at their old " +
			"URLs. New jobs are private.\n")
	}
	text.WriteString("Imported jobs do not expire. The files of new jobs are deleted after 30 days, unless a code " +
		"sets a longer retention.\n")
	var leftOut []string
	for _, n := range r.Notes {
		leftOut = append(leftOut, noteLine(n))
	}
	section("Left out:", "", leftOut, "")
	section("OPUS has deleted these jobs after their import. To delete them here too:", "consort job rm ", r.DeletedInOpus, "")
	var invited []string
	for _, name := range r.Invite { // users have chosen these names
		invited = append(invited, a.system.quote(name))
	}
	section("Passwords are not imported. To let a user set a new one:", "consort user invite -- ", invited, "")
	section("Let each site read the codes that have an access rule:", "consort definition grant ", r.Restricted, " --site SITE")
	section("At each site, allow the codes:", "consort-agent allow ", r.Current, "")
	section("At the top of coordinator.toml, on each node:", "", r.Coordinator, "")
	section("At the old address, for nginx:", "", r.Nginx, "")
	section("Or for Apache:", "", r.Apache, "")
	if r.DryRun {
		text.WriteString("\nThis was a dry run: nothing was changed.\n")
	}
	_, err := fmt.Fprint(a.Out, text.String())
	return err
}
