package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) announcementCommand() *cobra.Command {
	var until string
	var remove bool
	cmd := command("announcement [TEXT]", "Read or set the announcement that all users see on every page",
		`Print the operators' announcement. With TEXT, replace it: every web page then shows the text, even to visitors who are
not logged in. Only operators can set and remove the announcement.`,
		`  consort announcement
  consort announcement "The archive is slow today" --until 12h
  consort announcement --remove`,
		argumentCount(0, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) (err error) {
		change := userapi.Announcement{Text: strings.TrimSpace(strings.Join(args, ""))}
		switch {
		case len(args) == 0 && until == "" && !remove:
			return a.printAnnouncement(ctx, c)
		case remove && (len(args) > 0 || until != ""), !remove && change.Text == "":
			return usageError(cmd, "give either the announcement's text or --remove")
		}
		if change.Until, err = flagFuture(cmd, "until", until, time.Now()); err != nil {
			return err
		}
		if err := c.Announce(ctx, change); err != nil {
			return err
		}
		return a.printAnnouncement(ctx, c)
	})
	cmd.Flags().StringVar(&until, "until", "", "`time` in UTC when the announcement expires, or a duration such "+
		"as 2d (default: never)")
	cmd.Flags().BoolVar(&remove, "remove", false, "remove the announcement")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func (a *App) printAnnouncement(ctx context.Context, c *userapi.Client) error {
	now, err := c.Announcement(ctx)
	switch {
	case err != nil:
		return err
	case a.output == jsonFormat:
		return a.printJSON(now)
	case now.Text == "":
		a.notify("There is no announcement.")
		return nil
	}
	facts := [][2]string{{"announcement", now.Text}}
	if !now.Until.IsZero() {
		facts = append(facts, [2]string{"until", timeText(now.Until) + " UTC"})
	}
	return a.printFacts(facts)
}
