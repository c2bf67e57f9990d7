package project

import (
	"context"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/sbatch"
	"consort/shared/script"
)

// This file puts the outputs into a directory that the owner of a personal site has chosen.

func resultFolder(o *workspace.OnDisk, d *definition.Definition) *inplace.Folder {
	here := definition.ScriptSite{Results: o.WithHome(d.OwnSite().Results)}
	row := o.Lease.Row
	if d.IsArray() {
		row = ""
	}
	to := &inplace.Folder{Dir: filepath.Clean(here.FolderOf(row)), Job: o.Lease.Job, Modes: OutputModes(o, nil)}
	if row != "" {
		to.Sweep = o.Lease.Sweep
	}
	return to
}

func checkResultFolder(o *workspace.OnDisk, d *definition.Definition) error {
	if d.OwnSite().Results == "" {
		return nil
	}
	if err := resultFolder(o, d).Check(); err != nil {
		return job.Failf(definition.ClassSiteConfig, "the outputs cannot be written to %s: %v", resultFolder(o, d).Dir, err)
	}
	return nil
}

// leaveAtSite puts outputs into the folder that their owner has chosen. It returns those that are still to be sent: the
// values for the table of a sweep or, if the folder takes no more, all of them.
func leaveAtSite(ctx context.Context, e *workspace.Ended, d *definition.Definition, given script.Folder, all []job.Output) []job.Output {
	if d.OwnSite().Results == "" {
		return all
	}
	o := &e.OnDisk
	to := resultFolder(o, d)
	to.Modes = OutputModes(o, given)
	array, received := "", map[string]string{}
	if d.IsArray() {
		array = o.Lease.Sweep + d.Run.Environment[sbatch.RoundVariable]
		for _, f := range given {
			received[script.ResultPathWithin(d.Script.Directory, f.Path)] = f.SHA256
		}
	}
	outputs, report, err := deliverTask(ctx, e, to, array, received, outputsToLeave(o, d.Script.Directory, all))
	if d.IsArray() { // the other files belong to the other tasks
		delete(report.Paths, delivery.Leftover)
	}
	noteDelivery(o, outputs, report)
	if beside := report.Paths[delivery.BesideProtected]; len(beside) > 0 {
		e.Lacks("an output could not take its place in %s, and was saved as %.300q", to.Dir, beside[0])
	}
	if err != nil {
		if ctx.Err() == nil {
			e.Lacks("not all outputs could be written to %s, so they were uploaded to the server: %v", to.Dir, err)
		}
		return all
	}
	return slices.DeleteFunc(all, func(f job.Output) bool { return f.Output == d.Main().Name })
}

func outputsToLeave(o *workspace.OnDisk, directory string, all []job.Output) (outputs []*delivery.File) {
	for _, f := range all {
		name := path.Clean(script.ResultPathWithin(directory, f.Path))
		if filelist.IsFolder(f.Path) {
			name += "/"
		}
		if !filelist.IsFolder(f.Path) || !script.IsFrame(directory, f.Path) {
			output := inplace.Output(name, filepath.Join(o.Work(), f.LocalPath()), f.Size, time.Unix(0, f.ModifiedNs))
			output.Change = f.Change
			outputs = append(outputs, output)
		}
	}
	return outputs
}

func noteDelivery(o *workspace.OnDisk, d *delivery.Delivery, report delivery.Report) {
	if !delivery.IsGone(d.BackupDir()) { // the report lacks what was done before a restart of the agent
		o.Notes.Add("the job's outputs replaced existing files; the previous versions are in %s", d.BackupDir())
	}

	note := func(about string, paths []string) {
		var names []string
		for _, p := range paths {
			names = append(names, strconv.Quote(strings.TrimPrefix(p, d.Dir+"/")))
		}
		o.Notes.List(about, names, "")
	}
	note(delivery.BesideProtected.String(), report.Paths[delivery.BesideProtected])
	note(delivery.Leftover.String(), report.Paths[delivery.Leftover])

	outside := filepath.Join(d.Dir, script.OutsideDir) + "/"
	note("files that the script wrote above its working directory were saved as", slices.DeleteFunc(report.Paths[delivery.Written],
		func(p string) bool { return !strings.HasPrefix(p, outside) }))
}

// OutputModes returns nil if the umask is unknown. The modes of the given files are the agent's, and not the job's.
func OutputModes(o *workspace.OnDisk, given script.Folder) *inplace.Modes {
	umask, err := strconv.ParseUint(o.Umask, 8, 9)
	if err != nil {
		return nil
	}

	isGiven := map[string]bool{o.Work(): true}
	for _, f := range given {
		for path := filepath.Join(o.Work(), f.Path); !isGiven[path]; path = filepath.Dir(path) {
			isGiven[path] = true
		}
	}
	return &inplace.Modes{
		Umask:   fs.FileMode(umask),
		IsOfJob: func(original string) bool { return o.JobHasUmask && !isGiven[original] },
	}
}
