package job

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/client"
	"consort/agent/disk"
	"consort/agent/environment"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/agent/partrecord"
	"consort/agent/policy"
	"consort/agent/shellenv"
	"consort/agent/software"
	"consort/agent/staging"
	"consort/agent/stay"
	"consort/shared/definition"
	"consort/shared/original"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// Pusher sends outputs to a coordinator, as staging.Uploader does.
type Pusher interface {
	Push(ctx context.Context, up staging.Upload) ([]staging.ManifestFile, error)
}

// Services is what the jobs of a site share. Every field without a default is required.
type Services struct {
	// RestartProblem is as in agent.Config. It may be nil.
	RestartProblem func(ctx context.Context, maxAge time.Duration) string

	WorkFolder   string // absolute path of the directory that has the attempts' directories
	Site         string
	ClusterID    string
	IgnoreReads  bool                   // do not observe which files scripts read
	Wrapper      WrapperOptions         // what the batch system leaves to the wrapper
	IsLocal      bool                   // the batch system is local: it takes each job at once, and uses its name as the id
	Sandboxed    bool                   // a job runs in the sandbox by default
	CutsNetwork  bool                   // the sandbox supports batch.Spec.CutNetwork and Isolate
	SandboxHides func(path string) bool // nil: the site has no sandbox
	Originals    original.Notes         // the projects that the sandbox hides from their scripts
	Private      []string               // files and folders that no data folder may overlap

	Batch       *batch.Tracker
	Client      *client.Client
	Pusher      Pusher
	Cache       *staging.Cache
	Disk        *disk.Disk // of the work folder
	Stays       *stay.Store
	Numbers     *inplace.Numbers
	Shells      shellenv.Dir
	Parts       partrecord.Store
	Downloader  *staging.Downloader
	Definitions *Definitions
	Logger      *slog.Logger

	// Allow decides by the site's policy whether a job may run. The error names the clause that refuses, or is
	// ErrUndecided.
	Allow        func(d *definition.Definition, lease *siteapi.Lease) (Permission, error)
	Environments *environment.Store
	// PackageFolder creates and returns the site's folder for environments.
	PackageFolder func(*policy.Packages) (environment.Folder, error)
	// OpenPackage replaces the coordinators as the source of packages. It may be nil.
	OpenPackage func(packages.Package) (*os.File, error)

	// Silence returns for how long no coordinator has answered. Its clock stops while the machine is suspended.
	Silence func() time.Duration
	// Capabilities returns what one attempt may use in a part of the batch system.
	Capabilities func(batch.Placement) siteapi.Capabilities
	// Downtime returns when the site's next planned downtime begins, or zero.
	Downtime func() time.Time

	watcher watcherCopy
}

// WrapperOptions are what the wrapper must know about the batch system.
type WrapperOptions struct {
	KeepRunLimit bool            // the wrapper ends the code at its run limit; the batch system gives it more time
	Variables    batch.Variables // what the batch system sets for the code
	MPI          []string        // command that starts a program once for each task; empty: there is none
	Srun         string          // as in batch.Program
}

// Permission is the site's policy for one attempt.
type Permission struct {
	Variables map[string]string // environment variables that the site sets: PATH and more
	Rule      int               // number of the rule that allows the attempt, from 1
	MaxOutput int64             // bytes of all outputs; 0: no limit
	URLs      []string          // patterns of the URLs that inputs may be fetched from
	MaxInput  int64             // bytes of one input that is fetched by its URL

	MaxDuration time.Duration // of one attempt; 0: no limit
	Data        []policy.Data // folders with inputs that need not be fetched
	MaxUnpacked int64         // bytes of all inputs that are unpacked
	ReadOnly    []string      // folders with data and software that no job may change
	Cache       policy.Cache  // where the code keeps what it downloads
	StayRoom    stay.Room     // for results that stay at the site

	Access       policy.Access         // to the data folders that only some codes get
	Restrictions []siteapi.Restriction // the URLs of these folders, which are never fetched

	Software  []siteapi.Software // installed versions of what the code needs, for provenance
	Setup     software.Setup     // how the code gets its software
	Placement batch.Placement    // where the batch system runs the job
	Sandbox   batch.Confinement  // as in batch.Spec
	Hidden    []string           // likewise
	Image     string             // digest of the container image that the code runs in, for provenance

	Packages *policy.Packages // nil: the site installs none
	Offer    *packages.Offer  // only for a code with packages

	Login *login.Environment // of the owner of a personal site, if the script gets it

	// VariablesOver returns Variables for a script that has those of a login.
	VariablesOver func(login map[string]string) map[string]string
}

// ErrUndecided means that the site's policy neither allows nor refuses a job, because it cannot be read.
var ErrUndecided = errors.New("the site's policy cannot be read now")

// ErrNoSandbox means that the job's rule demands the sandbox, and the site has lost it.
var ErrNoSandbox = errors.New("the job must run in the sandbox, which does not work at the moment")

// InSandbox reports whether a job runs in the sandbox.
func (s *Services) InSandbox(c batch.Confinement) bool {
	return c == batch.Inside || c == batch.ByDefault && s.Sandboxed
}

// ReserveIn reserves room in a directory until release is called. It fails with a *room.Shortage.
func (s *Services) ReserveIn(dir string, bytes int64) (release func(), _ error) {
	var other, work unix.Stat_t
	if unix.Stat(dir, &other) == nil && unix.Stat(s.WorkFolder, &work) == nil && other.Dev == work.Dev {
		return s.Disk.Claim(bytes)
	}
	return s.Cache.DiskOf(dir).Claim(bytes)
}

// ClearCacheAfter empties the cache if a write has failed for lack of space, and the cache can be the cause. It reports
// whether it has deleted files.
func (s *Services) ClearCacheAfter(err error) bool {
	if !IsDiskFull(err) || IsShortage(err) {
		return false
	}
	s.Disk.Met(err) // the jobs that run now are judged when there is room again
	return (s.Cache.IsOwnError(err) || s.Cache.Disk() == s.Disk) && s.Cache.Clear(errors.Is(err, unix.EDQUOT))
}
