// Command benchmark measures the programs of Consort on this machine. It prints a table with the results and, for many
// of them, the best that the machine can do, measured in the same run. docs/reference/benchmarks.md explains the figures.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// bench is one run.
type bench struct {
	bin   string // directory of the programs
	dir   string // for all data
	quick bool   // measure for a shorter time, with less data
	table table

	earlier string // directory of the programs of an earlier release, or ""
}

// section is a group of measurements.
type section struct {
	name, about string
	run         func(context.Context, *bench) error
}

// isSelectedBy reports whether a name is the section's own, or the part before a slash.
func (s section) isSelectedBy(name string) bool { return strings.HasPrefix(s.name+"/", name+"/") }

var sections = []section{
	{"requests", "creates and reads of jobs by 1, 16 and 64 clients", measureRequests},
	{"list", "job lists of many jobs, and starting with them", measureLists},
	{"owner", "the newest of ten million jobs of one owner", measureOneOwner},
	{"delete", "deleting 100,000 jobs, and the list afterwards", measureDeletion},
	{"pages", "size of the first page, and 200 open pages that follow a busy list", measurePages},
	{"run", "time from RUN to the start of the process, and to COMPLETED", measureRuns},
	{"sites", "jobs at a site with Slurm, compared with sbatch", measureSites},
	{"short", "160 jobs of 2 s in Slurm, with packing, compared with an array and dask-jobqueue", measureShort},
	{"federation/busy", "a busy and an idle Slurm site, compared with the better one alone", measureBusySite},
	{"federation/turns", "three sites that are free in turn, compared with each alone and the ideal", measureTurns},
	{"federation/far", "jobs of 2 s at a new site with a round trip of 250 ms", measureDistantSite},
	{"federation/wait", "the starts of 32 packed rows when each batch job waits 30 s", measureOneWait},
	{"centre/array", "an array of 500 trivial tasks with consort sbatch, compared with sbatch", measureArray},
	{"centre/idle", "Slurm commands, file calls and wake-ups of a personal agent without jobs", measureRestingAgent},
	{"nfs", "delays and the rate of packed jobs with the work folder on NFS, compared with a local disk", measureNFS},
	{"packages", "the first and later jobs of a code with packages, compared with micromamba", measurePackages},
	{"script/python", "consort run of an edited script, compared with the script itself", measureScript},
	{"script/uv", "CPU time of the first run, a repeated run and one added package, compared with uv run", measureAgainstUV},
	{"script/cold", "bytes to a new site for a sweep of 20 rows, compared with rsync", measureColdSweeps},
	{"script/edit/small", "an edit next to one small file, compared with rsync, ssh and cp",
		measureEdits(scriptData{files: 1, size: 10_000}, scriptData{files: 1, size: 10_000})},
	{"script/edit/large", "an edit next to 2 GB, compared with rsync, ssh and cp",
		measureEdits(scriptData{files: 1, size: 50e6}, scriptData{files: 1, size: 2e9})},
	{"script/edit/many", "an edit next to 10,000 files, compared with rsync, ssh and cp",
		measureEdits(scriptData{files: 500, size: 10_000}, scriptData{files: 10_000, size: 10_000})},
	{"script/rows", "bytes that a site reads and writes for 200 rows, with and without clones", measureRowCopies},
	{"script/get", "round trips of sweep results get for 200 rows, compared with rsync", measureRowDownloads},
	{"reads/run", "consort run with and without observed reads, and with ten times the files or rows", measureObservation},
	{"reads/watcher", "the memory of the watcher, and a job that reads 100,000 files with and without it", measureWatcher},
	{"status", "the client's records and consort status with 10,000 jobs, compared with 1,000", measureStatus},
	{"study", "the record and the crate of a job that has gathered 10,000 rows, compared with 1,000", measureStudy},
	{"pace", "jobs completed per second at a site of 64 slots", measurePace},
	{"cost/rows", "CPU time and rate of trivial rows, compared with HyperQueue and xargs", measureTrivialRows},
	{"cost/calls", "programs and syncs for each trivial row", measureCalls},
	{"cost/slots", "200 jobs of 1 s on 20 slots, compared with the ideal and HyperQueue", measureSlotUse},
	{"cost/large", "a job with 500 MB of input and of output", measureLargeJob},
	{"cost/help", "the time of consort --help", measureHelp},
	{"leases", "jobs per second that 50 simulated sites get from a long queue", measureLeases},
	{"push", "upload of outputs, compared with OpenSSH sftp and sha256sum", measurePush},
	{"far", "files over lines of 100 and 250 ms, compared with OpenSSH sftp and rsync", measureFar},
	{"crowd", "waiting jobs with 2,000 sites online, compared with 20; all of them push", measureCrowd},
	{"stays", "the change of one result that stays, among 10,000 and among 100", measureStays},
	{"upload", "a resumable upload of 8 GiB, compared with a plain one with SHA-256 and fsync", measureUpload},
	{"results", "a job with 50,000 output files, and their download, compared with their zip file", measureResults},
	{"sweeps", "submit, table and page of sweeps with 10,000 and 100,000 rows, and the steps of a chain", measureSweeps},
	{"cluster", "creates and reads of jobs with three nodes", measureCluster},
	{"copies", "upload of outputs with three nodes, compared with one", measureCopies},
	{"prov", "lineage queries with two million files", measureProvenance},
	{"reports", "pages of operators with a million jobs and 2,000 sites", measureReports},
	{"opus", "import of 100,000 jobs of OPUS, compared with 10,000", measureOpus},
	{"idle", "memory of an idle agent, and how fast waiting clients are answered", measureIdle},
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run() error {
	if len(os.Args) == 3 && os.Args[1] == plainCommand {
		return servePlain([]byte(os.Args[2]))
	}

	if len(os.Args) == 2 && os.Args[1] == receiveCommand {
		return receivePlain()
	}

	if len(os.Args) == 4 && os.Args[1] == guestCommand {
		return measureInGuest(os.Args[2], os.Args[3] == "quick")
	}

	if len(os.Args) > 2 && os.Args[1] == reaperCommand {
		return runAsReaper(os.Args[2:])
	}

	b := &bench{}
	var root string
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&b.bin, "bin", "bin", "`directory` of consort and consort-agent")
	flags.StringVar(&root, "dir", "",
		"`directory` for the data, on the disk to measure (default: the temporary directory)")
	flags.StringVar(&b.earlier, "earlier", "", "`directory` with the programs of an earlier release, for script/uv")
	flags.BoolVar(&b.quick, "quick", false, "measure for a shorter time, with at most 100,000 jobs")
	flags.Usage = func() {
		fmt.Fprintln(flags.Output(), "usage: scripts/bench [--quick] [--dir DIR] [--bin DIR] [--earlier DIR] [SECTION…]")
		fmt.Fprintln(flags.Output(), "\nsections, all by default:")
		for _, s := range sections {
			fmt.Fprintf(flags.Output(), "  %-17s %s\n", s.name, s.about)
		}
	}
	wanted, err := parse(flags, os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := useOrdinaryEnvironment(); err != nil {
		return err
	}
	if b.bin, err = filepath.Abs(b.bin); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(root, "consort-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return b.measure(ctx, wanted)
}

// parse parses flags and names of sections, in any order.
func parse(flags *flag.FlagSet, args []string) (wanted []section, err error) {
	var names []string
	for len(args) > 0 {
		if err := flags.Parse(args); err != nil {
			return nil, err
		}
		if args = flags.Args(); len(args) > 0 {
			names, args = append(names, args[0]), args[1:]
		}
	}

	for _, n := range names {
		if !slices.ContainsFunc(sections, func(s section) bool { return s.isSelectedBy(n) }) {
			return nil, fmt.Errorf("unknown section %q; see --help", n)
		}
	}

	for _, s := range sections {
		if len(names) == 0 || slices.ContainsFunc(names, s.isSelectedBy) {
			wanted = append(wanted, s)
		}
	}
	return wanted, nil
}

// measure runs the sections and prints the table, even if a section fails.
func (b *bench) measure(ctx context.Context, wanted []section) error {
	fmt.Printf("%s\n\n", strings.Join(describeMachine(), "\n"))
	var errs []error
	for _, s := range wanted {
		fmt.Fprintf(os.Stderr, "%s: %s (load %s)\n", s.name, s.about, load())
		start := time.Now()
		if err := s.run(ctx, b); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
			fmt.Fprintf(os.Stderr, "%s: %v\n", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %s\n", s.name, time.Since(start).Round(100*time.Millisecond))
		if ctx.Err() != nil {
			break
		}
	}
	b.table.print(os.Stdout)
	return errors.Join(errs...)
}

// scratch creates a directory for one section.
func (b *bench) scratch(name string) (string, error) {
	return os.MkdirTemp(b.dir, name+"-")
}

// choose returns short for a quick run, and full otherwise.
func choose[T any](quick bool, short, full T) T {
	if quick {
		return short
	}
	return full
}
