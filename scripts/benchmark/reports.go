package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// The federation of the section "reports".
const (
	reportSites  = 2000
	reportUsers  = 500
	reportGroups = 20
)

// measureReports measures the pages of operators in a large federation.
func measureReports(ctx context.Context, b *bench) error {
	f, err := b.newFolder(ctx, "reports")
	if err != nil {
		return err
	}
	jobs := choose(b.quick, 50_000, 1_000_000)
	if err := f.fillWithUse(ctx, jobs); err != nil {
		return err
	}
	s, err := b.dev(f.dir)
	if err != nil {
		return err
	}
	return errors.Join(measureReportPages(ctx, b, s, jobs), s.stop())
}

// federationCommands returns the commands that add sites, groups and users.
func federationCommands() (all []proto.Message) {
	for i := range reportSites {
		token, key := sha256.Sum256(fmt.Append(nil, "token", i)), sha256.Sum256(fmt.Append(nil, "key", i))
		all = append(all, &command.AddSite{Name: fmt.Sprint("site", i), TokenSha256: token[:], LifeSeconds: 3600},
			&command.EnrolSite{TokenSha256: token[:], PublicKey: key[:]})
	}
	for i := range reportGroups {
		all = append(all, &command.SaveGroup{Name: fmt.Sprint("group", i), Create: true})
	}
	for i := range reportUsers {
		groups := &command.Names{Names: []string{fmt.Sprint("group", i%reportGroups)}}
		all = append(all, &command.SaveUser{Name: fmt.Sprint("user", i), Create: true, Groups: groups})
	}
	return all
}

// jobCommands returns the commands of a job that runs for some time. Its number decides its user and its site.
func jobCommands(n int, version, digest string, ran time.Duration) []proto.Message {
	create, site := createProbe(version, digest).GetCreateJob(), fmt.Sprint("site", n%reportSites)
	create.Owner, create.Run = fmt.Sprint("user", (n+n/reportSites)%reportUsers), true
	return []proto.Message{
		create,
		&command.GrantLeases{Site: site, Leases: []*command.Lease{{Job: create.Id, Epoch: 1}}},
		&command.FailAttempt{Job: create.Id, Epoch: 1, Site: site, Class: "user", Message: "it has failed",
			Facts: &command.Facts{Usage: &command.Usage{WallSeconds: ran.Seconds(), CpuSeconds: ran.Seconds() / 2}}},
	}
}

// fillWithUse adds jobs that have ended. The first one of each site ran for a year, so that all months have use.
func (f *folder) fillWithUse(ctx context.Context, jobs int) error {
	e, err := openEngine(ctx, filepath.Join(f.dir, "coordinator"))
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(inFlight)
	propose := func(bodies []proto.Message) (err error) {
		for i := 0; i < len(bodies) && err == nil; i++ {
			err = e.propose(ctx, command.New("", bodies[i]))
		}
		return err
	}
	err = propose(federationCommands())
	for n := 0; n < jobs && err == nil && ctx.Err() == nil; n++ {
		ran := time.Minute
		if n < reportSites {
			ran = 365 * 24 * time.Hour
		}
		g.Go(func() error { return propose(jobCommands(n, f.probe.Version, f.probe.Digest, ran)) })
	}
	return errors.Join(err, ctx.Err(), g.Wait(), e.close())
}

// reportPages are compared with the first one, the page of 50 jobs.
var reportPages = []string{
	"/jobs", "/usage?by=group", "/usage?by=user", "/usage?by=code", "/usage?by=site",
	"/usage?by=site&of=group:group1", "/usage?by=site&of=user:user1", "/usage?by=user&of=site:site1", "/admin",
	"/sites",
}

// measureReportPages requests the pages in turns.
func measureReportPages(ctx context.Context, b *bench, s *server, jobs int) error {
	if err := s.waitUntilIdle(ctx); err != nil {
		return err
	}
	c, took := newCaller(s.address), make([]times, len(reportPages))
	for range 100 {
		for i, path := range reportPages {
			start := time.Now()
			if _, err := c.get(s.url() + path); err != nil {
				return err
			}
			took[i] = append(took[i], time.Since(start))
		}
	}
	list := took[0].quantile(0.5)
	for i := 1; i < len(reportPages); i++ {
		median := took[i].quantile(0.5)
		ratio := float64(median) / float64(list)
		b.table.add(row{
			figure: fmt.Sprintf("%s, %s jobs; against 50 jobs", reportPages[i], count(jobs)), value: ms(median),
			ceiling: ms(list), ratio: fmt.Sprintf("%.2f", ratio),
		})
	}
	return nil
}
