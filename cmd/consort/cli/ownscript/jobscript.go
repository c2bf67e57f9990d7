package ownscript

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
)

var ofOtherSystems = lazyregexp.New(`(?m)^#(PBS|OAR|BSUB|\$) +-`)

// bindJobScript chooses the site of a job script, and keeps what the command has asked for.
func (s *Script) bindJobScript(context.Context) error {
	if s.job.isJobScript && len(s.Account.candidates()) > 0 {
		if err := s.Account.Bind("a script with #SBATCH lines"); err != nil {
			return err
		}
	}
	s.givenSite = s.Account.ScriptSite
	s.givenResources = maps.Clone(s.Resources)
	return s.obeyDirectives()
}

// obeyDirectives gives each option of sbatch its effect. It is repeated when the definition may need another form.
func (s *Script) obeyDirectives() error {
	j := &s.job
	a := s.Account
	if j.isJobScript {
		a.ScriptSite = s.givenSite
		a.AsWritten = a.Name != "" && a.hasSlurm(a.Name)
		s.Resources = maps.Clone(s.givenResources)
		s.Batch = &definition.ScriptBatch{JobName: path.Base(cmp.Or(s.JobName, s.main, j.name, s.Words[0]))}
		s.runsOnce = false
	}

	isLeftToSlurm := a.AsWritten && !s.mustTranslate()
	if m := ofOtherSystems.FindSubmatch(j.text); m != nil && (!isLeftToSlurm || j.header.Foreign == nil) {
		s.Notef("Warning: the #%s lines of %s have no effect; give its resources as options of consort run.", m[1], j.name)
	}
	if isLeftToSlurm {
		return s.leaveToSlurm()
	}

	switch {
	case j.header.Skipped != nil:
		return fmt.Errorf("%s, line %d: sbatch would ignore this #SBATCH line, because it is indented or follows a "+
			"command; move it to the top, or write ##SBATCH", j.name, j.header.Skipped[0])
	case j.startsIn != "":
		return fmt.Errorf("--chdir=%s: %s", j.startsIn, s.onlyAtOwnSlurm())
	case j.isJobScript:
		return s.translate()
	}
	return nil
}

// translate turns the options into settings of Consort. Options of the command come first, as with sbatch.
func (s *Script) translate() error {
	a := s.Account
	rest := map[string]sbatch.Option{}
	for _, o := range s.job.options() {
		if isObeyed, why := s.obey(o); why != "" {
			return s.job.refuse(o, why)
		} else if !isObeyed && rest[o.Name].Line > 0 && o.Name == "mail-type" { // sbatch adds these up
			o.Value += "," + rest[o.Name].Value
			rest[o.Name] = o
		} else if !isObeyed {
			rest[o.Name] = o
		}
	}
	a.Partition = cmp.Or(s.givenSite.Partition, a.Partition)
	a.Account = cmp.Or(s.givenSite.Account, a.Account)
	a.QOS = cmp.Or(s.givenSite.QOS, a.QOS)

	if s.Array != nil {
		s.Batch.Output = cmp.Or(s.Batch.Output, "slurm-%A_%a.out")
	} else if s.IsJobScript {
		s.Batch.Output = cmp.Or(s.Batch.Output, "slurm-%j.out")
	}
	return s.obeyResources(rest)
}

// onlyAtOwnSlurm says why an option that only sbatch can obey is refused.
func (s *Script) onlyAtOwnSlurm() string {
	if !s.Account.AsWritten {
		return onlyAtOwnSite
	}
	return "the sweep was created by an older version of Consort; add --again or --only-failed"
}

const onlyAtOwnSite = "this option works only at your own site with Slurm; create one with: consort site connect " +
	"USER@HOST"

// obey obeys an option that Consort has a setting for, or says why it cannot.
func (s *Script) obey(o sbatch.Option) (isObeyed bool, why string) {
	a := s.Account
	switch o.Name {
	case "partition", "account", "qos":
		*map[string]*string{"partition": &a.Partition, "account": &a.Account, "qos": &a.QOS}[o.Name] = o.Value
		return true, unless(a.Name != "", onlyAtOwnSite)
	case "time":
		s.RunLimit = sbatch.Seconds(o.Value)
		return true, unless(s.RunLimit > 0, "expected a time limit such as 30, 2:00:00 or 3-12")
	case "job-name":
		s.Batch.JobName, s.Label = o.Value, o.Value
	case "output", "error":
		*map[string]*string{"output": &s.Batch.Output, "error": &s.Batch.Error}[o.Name] = o.Value
		name, unknown := sbatch.FileName(o.Value, "", s.Words)
		isOfRow := strings.Contains(name, "SLURM_JOB_ID") || s.Rows.template(name) != escape(name) || s.Array != nil
		if s.Rows.columns != nil && path.IsAbs(o.Value) && !sbatch.IsDevice(o.Value) && !isOfRow {
			return true, "all rows would write to the same file; put %j (the job id) in the file name"
		}
		isWritable := filepath.IsLocal(o.Value) && !filelist.IsHidden(o.Value) || path.IsAbs(o.Value) && a.Name != "" || o.Value == "/dev/null"
		return true, cmp.Or(unless(unknown == "", unknown+" is not known, so it cannot be used in the file name"),
			unless(isWritable, "the file must be in the working directory, or have an absolute path at your own site"))
	case "requeue", "no-requeue":
		s.runsOnce = o.Name == "no-requeue"
	case "open-mode":
		return true, unless(o.Value == "truncate", "only the mode truncate is supported, because each job starts "+
			"new log files")
	case "export":
		return true, s.translateExport(o.Value)
	case "get-user-env": // a job has the environment of a login anyway
		return true, unless(a.Name != "", onlyAtOwnSite)
	case "dependency":
		return false, unless(!strings.Contains(o.Value, "singleton"), s.onlyAtOwnSlurm())
	case "bbf", "clusters", "comment", "container", "export-file", "hold", "input", "nodefile", "signal", "time-min":
		return true, s.onlyAtOwnSlurm()
	default:
		return false, unless(o.IsKnown(), s.onlyAtOwnSlurm())
	}
	return true, ""
}

func unless(isFine bool, why string) string {
	if isFine {
		return ""
	}
	return why
}

// replacedBy has for each resource the options that it replaces. The first one means the same.
var replacedBy = map[string][]string{
	"nodes": {"nodes"}, "tasks": {"ntasks"}, "cores": {"cpus-per-task", "cpus-per-gpu"},
	"memory": {"mem", "mem-per-cpu", "mem-per-gpu"}, "gpus": {"gpus-per-task", "gpus", "gpus-per-node", "gpus-per-socket"},
}

// isReplaced reports whether a resource of the command takes the place of an option.
func (s *Script) isReplaced(o sbatch.Option) bool {
	isGPU := o.Name == "gres" && strings.HasPrefix(o.Value, "gpu")
	for key := range s.givenResources {
		if slices.Contains(replacedBy[key], o.Name) || key == "gpus" && isGPU {
			return true
		}
	}
	return false
}

// resourceOptions returns the resources of the command as options of sbatch.
func (s *Script) resourceOptions() (options []sbatch.Option, _ error) {
	for _, key := range slices.Sorted(maps.Keys(replacedBy)) {
		if s.Account.AsWritten && s.Rows.Varies(definition.ResourcePrefix+key) {
			return nil, fmt.Errorf("the #SBATCH lines of %s apply to all rows, so the %s cannot vary", s.job.name, key)
		}
		text, isGiven := s.givenResources[key]
		if size, err := config.ParseSize(text); key == "memory" && err == nil {
			text = fmt.Sprint(int64((size+config.MiB-1)/config.MiB), "M")
		}
		if isGiven && (key != "gpus" || text != "0") {
			options = append(options, sbatch.Option{Name: replacedBy[key][0], Value: text})
		}
	}
	return options, nil
}

// obeyResources passes the other options to the user's own Slurm. For any other site, it translates them.
func (s *Script) obeyResources(options map[string]sbatch.Option) error {
	given, err := s.resourceOptions()
	if err != nil {
		return err
	}
	maps.DeleteFunc(options, func(_ string, o sbatch.Option) bool { return s.isReplaced(o) })
	for _, o := range given {
		options[o.Name] = o
	}

	var written []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		o := options[name]
		if written = append(written, o.String()); !s.Account.AsWritten && amount(o) == 0 {
			return s.job.refuse(o, onlyAtOwnSite)
		}
	}
	if maps.Copy(s.Resources, estimate(options)); s.Account.AsWritten {
		s.Account.Options = append(written, s.Account.Options...)
	}
	return nil
}

// amount returns the number of an option that all sites can obey, and else 0. Memory is in MiB.
func amount(o sbatch.Option) int64 {
	switch o.Name {
	case "mem", "mem-per-cpu":
		return sbatch.MiB(o.Value)
	case "nodes", "ntasks", "ntasks-per-node", "cpus-per-task", "gpus-per-task":
		n, _ := strconv.ParseUint(o.Value, 10, 20)
		return int64(n)
	}
	return 0
}

// estimate returns Command.Resources for the options that have an amount.
func estimate(options map[string]sbatch.Option) map[string]string {
	of := func(name string) int64 { return amount(options[name]) }
	nodes, cores, perNode := of("nodes"), max(1, of("cpus-per-task")), of("ntasks-per-node")
	tasks := cmp.Or(of("ntasks"), max(1, nodes)*max(1, perNode))
	if nodes == 0 {
		nodes = (tasks-1)/cmp.Or(perNode, tasks) + 1
	}
	all := map[string]string{
		"nodes": fmt.Sprint(nodes), "tasks": fmt.Sprint(tasks), "cores": fmt.Sprint(cores), "gpus": fmt.Sprint(of("gpus-per-task")),
	}
	if mib := cmp.Or(of("mem"), of("mem-per-cpu")*cores*((tasks-1)/nodes+1)); mib > 0 {
		all["memory"] = fmt.Sprint(mib, " MiB")
	}
	return all
}

// limits returns the resources of the definition. Those of AsWritten are fixed, because no change would reach Slurm.
func (s *Script) limits() (text string) {
	if !s.Account.AsWritten {
		return openLimits
	}
	for _, key := range slices.Sorted(maps.Keys(replacedBy)) {
		value := s.Resources[key]
		if key == "memory" {
			value = strconv.Quote(cmp.Or(value, "1 GiB"))
		}
		text += fmt.Sprintf("resources.%s = { default = %s, max = %[2]s }\n", key, value)
	}
	return text
}
