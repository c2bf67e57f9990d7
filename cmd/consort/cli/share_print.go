package cli

import (
	"fmt"
	"slices"
	"time"

	"consort/shared/userapi"
)

// printShared prints new links, or who can read jobs besides their owners. Without asList there is exactly one job.
func (a *App) printShared(jobs []sharedJob, asList bool) error {
	switch {
	case a.output != jsonFormat:
	case asList:
		return a.printJSON(jobs)
	case jobs[0].Link != nil:
		return a.printJSON(jobs[0].Link)
	case jobs[0].Sharing != nil:
		return a.printJSON(jobs[0].Sharing)
	}
	for _, job := range jobs {
		if job.Link != nil {
			if err := a.printNewLink(job.Job, job.Link, asList); err != nil {
				return err
			}
		}
	}
	return a.printReaders(slices.DeleteFunc(jobs, func(j sharedJob) bool { return j.Sharing == nil }), asList)
}

func (a *App) printNewLink(job string, link *userapi.Link, withID bool) error {
	a.notify("Everybody with this link can read the job until %s UTC. It is shown only once:", timeText(link.Expires))
	line := link.URL
	if withID {
		line = job + " " + line
	}
	_, err := fmt.Fprintln(a.Out, safeLine(line))
	a.describeLink(job, link)
	return err
}

func (a *App) printReaders(jobs []sharedJob, withID bool) error {
	heading, rows := []string{"JOB", "KIND", "NAME", "UNTIL (UTC)"}, [][]string{}
	for _, job := range jobs {
		before := len(rows)
		for _, name := range job.Sharing.Users {
			rows = append(rows, []string{job.Job, "user", name, ""})
		}
		for _, name := range job.Sharing.Groups {
			rows = append(rows, []string{job.Job, "group", name, ""})
		}
		for _, link := range job.Sharing.Links {
			if link.State == "valid" {
				rows = append(rows, []string{job.Job, "link", link.ID, timeText(link.Expires)})
				a.describeLink(job.Job, &link)
			}
		}
		for _, result := range job.Sharing.Public {
			kind := "public"
			if result.Job != job.Job {
				kind = "public history"
			}
			rows = append(rows, []string{job.Job, kind, result.Identifier, ""})
		}
		if len(rows) == before {
			a.notify("Job %s is not shared.", job.Job)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	if !withID {
		heading = heading[1:]
		for i := range rows {
			rows[i] = rows[i][1:]
		}
	}
	return a.printTable(heading, rows)
}

// describeLink shows when the files of a job expire, and the addresses of its results. They are messages, because
// scripts take the standard output for the link.
func (a *App) describeLink(job string, link *userapi.Link) {
	switch {
	case link.FilesExpire.IsZero():
	case link.FilesExpire.Before(link.Expires.Add(-24 * time.Hour)): // by default, both have 30 days
		days := max(0, int(time.Until(link.Expires).Hours()/24)) + 1
		a.notify("The files expire on %s UTC, earlier than link %s. To keep them: consort job keep %s --days %d",
			timeText(link.FilesExpire), link.ID, job, days)
	default:
		a.notify("The files expire on %s UTC.", timeText(link.FilesExpire))
	}
	if len(link.Results) > 0 {
		a.notify("URLs for curl, TOPCAT and Python, which work as long as link %s:", link.ID)
	}
	for _, r := range link.Results {
		a.notify("  %s: %s", r.ID, r.URL)
		if r.FilesURL != "" {
			a.notify("  one file of %s: %sPATH", r.ID, r.FilesURL)
		}
	}
}
