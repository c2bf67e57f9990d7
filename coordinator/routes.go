package coordinator

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"consort/coordinator/api"
	"consort/coordinator/api/jsonapi"
	"consort/coordinator/api/live"
	"consort/coordinator/api/opus"
	"consort/coordinator/api/programs"
	apiprov "consort/coordinator/api/prov"
	"consort/coordinator/api/provformat"
	apisites "consort/coordinator/api/sites"
	"consort/coordinator/api/uws"
	"consort/coordinator/api/web"
	"consort/coordinator/api/web/adminpage"
	"consort/coordinator/api/web/authorpage"
	"consort/coordinator/api/web/codeform"
	"consort/coordinator/api/web/helppage"
	"consort/coordinator/api/web/jobpage"
	"consort/coordinator/api/web/managepage"
	"consort/coordinator/api/web/sitepage"
	"consort/coordinator/api/web/sweeppage"
	"consort/coordinator/api/web/usagepage"
	"consort/coordinator/api/wheel"
	"consort/coordinator/auth"
	"consort/coordinator/backup"
	"consort/coordinator/credentials"
	"consort/coordinator/downloads"
	"consort/coordinator/imports"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/studies"
)

// routes returns the routes of all APIs and pages.
func (s *Server) routes(guard *auth.Guard) ([]api.RouteGroup, error) {
	feeds := live.New(s.hub, s.replica.Ready)
	finder := downloads.NewFinder(s.cfg.AgentProgram, s.cfg.Version)
	offered, err := programs.New(finder, s.cfg.Version)
	if err != nil {
		return nil, fmt.Errorf("page of the programs: %w", err)
	}
	pages, err := s.pages(guard, feeds)
	return slices.Concat(s.apis(guard, s.Provenance, feeds, finder), pages, []api.RouteGroup{offered}), err
}

// apis returns the routes for programs.
func (s *Server) apis(guard *auth.Guard, records *provenance.Service, feeds *live.Feeds,
	program *downloads.Finder) []api.RouteGroup {
	authority := func() string {
		_, authority := s.cluster()
		return authority
	}
	crates := provformat.Crates{Jobs: s.jobs, Provenance: records, Authority: authority}
	lists := uws.Config{
		Jobs: s.jobs, Definitions: s.definitions, Provenance: records, Crates: crates, Authority: authority,
		Studies: s.studies(guard), Guard: guard, BudgetWarnings: s.usage.Warnings,
		SilentSince: s.presence.SilentSince, Explain: s.scheduler.Explain, Available: s.ready, Started: time.Now(),
		Outage: s.scheduler.Outage,
	}
	provSAP := apiprov.New(apiprov.Config{Provenance: records, Crates: crates, Studies: lists.Studies})
	return []api.RouteGroup{
		api.RestOfBody(s.jobs.ConsumeUpload),
		uws.New(lists),
		opus.New(opus.Config{UWS: lists, ProvSAP: provSAP, URL: s.cfg.OpusURL}),
		jsonapi.New(jsonapi.Config{
			Jobs: s.jobs, Definitions: s.definitions, Sites: s.sites, Scheduler: s.scheduler, Provenance: records,
			Crates: crates, Accounts: s.accounts, Notices: s.notices, Nodes: s.nodes, Backups: s.backups(guard),
			Version: s.cfg.Version, Cluster: s.cluster, Program: program, Sweeps: s.sweeps, Usage: s.usage,
			Guard: guard, Hub: s.hub, Feeds: feeds, Imports: s.imports(guard), Attention: s.attention,
			Uploads: s.resumable, SiteStatus: s.siteStatus, Credentials: s.credentials(guard),
			OwnSite: s.cfg.Auth.OwnSite, Studies: lists.Studies, Running: s.running,
		}),
		wheel.Handlers{},
		provSAP,
		apisites.New(apisites.Config{Sites: s.sites, Attempts: s.attempts, Definitions: s.definitions, Running: s.running}),
	}
}

func (s *Server) imports(guard *auth.Guard) *imports.Service {
	return imports.New(imports.Config{
		Log: s.log, State: s.state, Accounts: s.accounts, Files: s.allFiles, Disk: s.files, Jobs: s.jobs,
		Definitions: s.definitions, Guard: guard,
	})
}

func (s *Server) credentials(guard *auth.Guard) *credentials.Service {
	return &credentials.Service{
		Log: s.log, Accounts: s.state.Accounts(), Jobs: s.jobs, Guard: guard, WallClock: s.cfg.WallClock,
		Logger: s.cfg.Logger.With("part", "credentials"),
	}
}

// formerRoutes describes the routes that answer in place of OPUS.
func (s *Server) formerRoutes() api.Former {
	return api.Former{Path: opus.Path, URL: s.cfg.OpusURL, Check: opus.CheckLogin, Uploads: opus.Uploads}
}

// formerLinks lets jobs take the links of these routes as inputs.
func (s *Server) formerLinks() jobs.FormerLinks {
	return jobs.FormerLinks{
		Path: opus.Path, URL: s.cfg.OpusURL,
		Reference: func(ctx context.Context, p auth.Principal, path string, query url.Values) (string, error) {
			return opus.Reference(ctx, s.jobs, p, path, query)
		},
	}
}

func (s *Server) backups(guard *auth.Guard) *backup.Service {
	return backup.New(backup.Config{
		Cluster: s.identity.Cluster, Version: s.cfg.Version, KeyDir: s.dir("pki"), Log: s.log, State: s.state,
		Open:  func(sum string) (io.ReadCloser, error) { return s.allFiles.Open(sum) },
		Guard: guard, Hub: s.hub, WallClock: s.cfg.WallClock, Logger: s.cfg.Logger.With("part", "backup"),
	})
}

// pages returns the routes for browsers.
func (s *Server) pages(guard *auth.Guard, feeds *live.Feeds) ([]api.RouteGroup, error) {
	lists, err := web.New(web.Config{
		Accounts: s.accounts, Jobs: s.jobs, Definitions: s.definitions, Sites: s.sites, Scheduler: s.scheduler,
		Guard: guard, Feeds: feeds, OpenID: s.providers, Logger: s.cfg.Logger.With("part", "pages"),
		Uploads: s.resumable, Studies: s.studies(guard),
		Origins: s.cfg.Origins, Text: s.cfg.Web.Text, Contact: s.cfg.Web.Contact, PublicCodes: s.cfg.Web.showsCodes(),
		Credentials: s.credentials(guard),
	})
	if err != nil {
		return nil, fmt.Errorf("web pages: %w", err)
	}
	form, err := codeform.New(codeform.Config{
		Jobs: s.jobs, Definitions: s.definitions, Scheduler: s.scheduler, Guard: guard, Files: s.allFiles,
		Sweeps: s.sweeps, FormKey: s.secret.Key("forms"), PublicCodes: s.cfg.Web.showsCodes(), Usage: s.usage,
	})
	if err != nil {
		return nil, fmt.Errorf("page of a code: %w", err)
	}
	job, err := jobpage.New(jobpage.Config{
		Jobs: s.jobs, Sites: s.sites, Scheduler: s.scheduler, Provenance: s.Provenance, Guard: guard, Feeds: feeds,
		Studies: s.studies(guard), Running: s.running, Definitions: s.definitions, PublicCodes: s.cfg.Web.showsCodes(),
		Sweeps: s.sweeps, LinkKey: s.secret.Key("links"), Logger: s.cfg.Logger.With("part", "pages"),
	})
	if err != nil {
		return nil, fmt.Errorf("page of a job: %w", err)
	}
	sweep, err := sweeppage.New(sweeppage.Config{
		Sweeps: s.sweeps, Jobs: s.jobs, Guard: guard, Feeds: feeds, LinkKey: s.secret.Key("links to tables"),
		Definitions: s.definitions, Studies: s.studies(guard),
	})
	if err != nil {
		return nil, fmt.Errorf("page of a sweep: %w", err)
	}
	sites, err := sitepage.New(sitepage.Config{
		Status: s.siteStatus, Sites: s.sites, Accounts: s.accounts, Guard: guard, Feeds: feeds,
	})
	if err != nil {
		return nil, fmt.Errorf("pages of the sites: %w", err)
	}
	use, err := usagepage.New(s.usage, s.Provenance, s.definitions)
	if err != nil {
		return nil, fmt.Errorf("page of the use: %w", err)
	}
	authors, err := authorpage.New(s.definitions, s.scheduler, s.siteStatus)
	if err != nil {
		return nil, fmt.Errorf("pages for authors: %w", err)
	}
	overview, err := adminpage.New(adminpage.Config{
		Attention: s.attention, Accounts: s.accounts, Guard: guard, Feeds: feeds,
	})
	if err != nil {
		return nil, fmt.Errorf("overview for operators: %w", err)
	}
	manage, err := managepage.New(managepage.Config{
		Accounts: s.accounts, Sites: s.sites, Status: s.siteStatus, Definitions: s.definitions, Guard: guard,
	})
	if err != nil {
		return nil, fmt.Errorf("pages for operators: %w", err)
	}
	help, err := helppage.New()
	if err != nil {
		return nil, fmt.Errorf("help pages: %w", err)
	}
	// lists is first: its /jobs/live also matches /jobs/:id.
	return []api.RouteGroup{lists, form, job, sweep, sites, use, authors, overview, manage, help}, nil
}

func (s *Server) studies(guard *auth.Guard) *studies.Service {
	return &studies.Service{
		Log: s.log, State: s.state, Accounts: s.state.Accounts(), Files: s.allFiles, Jobs: s.jobs, Sweeps: s.sweeps,
		Definitions: s.definitions, Provenance: s.Provenance, Guard: guard, WallClock: s.cfg.WallClock,
	}
}
