package ownscript

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

var ofOtherSystems = regexp.MustCompile(`(?m)^#(PBS|OAR|BSUB|\$) +-`)

var submitsJobs = regexp.MustCompile(`(?m)^\s*(\w+=\$\()?sbatch `)

func (s *Script) readDirectives(text string) (err error) {
	if m := ofOtherSystems.FindStringSubmatch(text); m != nil {
		s.Notef("Warning: the #%s lines of %s have no effect; give its resources as options of consort run.", m[1], s.main)
	}
	if submitsJobs.MatchString(text) {
		s.Notef("Warning: %s calls sbatch. Its folder is deleted when it ends, so those jobs need --wait or --chdir.", s.main)
	}
	if s.directives, err = sbatch.Parse(text); err != nil {
		return fmt.Errorf("%s, %w", s.main, err)
	} else if s.directives != nil && strings.Contains(text, "\r\n") {
		return fmt.Errorf("%s has the line ends of Windows, with which it cannot run; save it with those of Unix", s.main)
	}

	for _, o := range s.directives {
		if strings.ContainsRune(o.Value, utf8.RuneError) {
			s.Notef("Warning: %s, %v", s.main, o.Errorf("characters that are not UTF-8 were replaced; save the script as UTF-8."))
		}
	}
	return nil
}

// obeyDirectives gives each #SBATCH option its effect. Options of the command come first, as with sbatch.
func (s *Script) obeyDirectives(context.Context) error {
	if s.directives == nil {
		return nil
	}
	a := s.Account
	if len(a.candidates()) > 0 {
		if err := a.Bind("a script with #SBATCH lines"); err != nil {
			return err
		}
		a.AsWritten = cmp.Or(FindSite(a.Sites, a.Name).Batch, "slurm") == "slurm"
	}
	s.Batch = &definition.ScriptBatch{JobName: path.Base(s.main)}
	given, rest := a.ScriptSite, map[string]sbatch.Option{}
	for _, o := range s.directives {
		if isObeyed, why := s.obey(o); why != "" {
			return fmt.Errorf("%s, %w", s.main, o.Errorf("%s", why))
		} else if !isObeyed && rest[o.Name].Line > 0 && o.Name == "mail-type" { // sbatch adds these up
			o.Value += "," + rest[o.Name].Value
			rest[o.Name] = o
		} else if !isObeyed {
			rest[o.Name] = o
		}
	}
	a.Partition, a.Account = cmp.Or(given.Partition, a.Partition), cmp.Or(given.Account, a.Account)
	a.QOS = cmp.Or(given.QOS, a.QOS)
	return s.obeyResources(rest)
}

const onlyAtOwnSite = "only your own site with Slurm obeys that; make one with: consort site connect USER@HOST"

// obey obeys an option that Consort has a setting for, or says why it cannot.
func (s *Script) obey(o sbatch.Option) (isObeyed bool, why string) {
	a := s.Account
	switch o.Name {
	case "partition", "account", "qos":
		*map[string]*string{"partition": &a.Partition, "account": &a.Account, "qos": &a.QOS}[o.Name] = o.Value
		return true, unless(a.Name != "", onlyAtOwnSite)
	case "time":
		s.RunLimit = sbatch.Seconds(o.Value)
		return true, unless(s.RunLimit > 0, "a job needs a limit such as 30, 2:00:00 or 3-12")
	case "job-name":
		s.Batch.JobName, s.Label = o.Value, o.Value
	case "output", "error":
		*map[string]*string{"output": &s.Batch.Output, "error": &s.Batch.Error}[o.Name] = o.Value
		name, unknown := sbatch.FileName(o.Value, "", s.Words)
		isOfRow := strings.Contains(name, "SLURM_JOB_ID") || s.Rows.template(name) != escape(name)
		if s.Rows.columns != nil && path.IsAbs(o.Value) && !sbatch.IsDevice(o.Value) && !isOfRow {
			return true, "all rows would write to one file; put %j into its name"
		}
		isWritable := filepath.IsLocal(o.Value) && !isHidden(o.Value) || path.IsAbs(o.Value) && a.Name != "" || o.Value == "/dev/null"
		return true, cmp.Or(unless(unknown == "", unknown+" is not known"),
			unless(isWritable, "the file must be in this folder, or have an absolute path at your own site"))
	case "requeue", "no-requeue":
		s.runsOnce = o.Name == "no-requeue"
	case "open-mode":
		return true, unless(o.Value == "truncate", "each job writes its logs anew")
	case "chdir":
		return true, unless(path.Clean(o.Value) == ".", "a job starts in a copy of this folder; use cd in the script")
	case "export", "get-user-env": // with all of these, a job has the environment of a login
		a.ExportNone = a.ExportNone || strings.EqualFold(o.Value, "NONE")
		return true, cmp.Or(unless(a.Name != "", onlyAtOwnSite),
			unless(slices.Contains([]string{"", "ALL", "NONE", "L"}, strings.ToUpper(o.Value)), "set the variables in the script"))
	case "dependency":
		return false, unless(!strings.Contains(o.Value, "singleton"), "each batch job has a name of its own; a sweep has --parallel")
	default:
		return false, ""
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

// obeyResources passes the other options to the user's own Slurm. For any other site, it translates them.
func (s *Script) obeyResources(options map[string]sbatch.Option) error {
	for key, names := range replacedBy {
		if s.Account.AsWritten && s.Rows.Varies(definition.ResourcePrefix+key) {
			return fmt.Errorf("the #SBATCH lines of %s hold for all rows, so the %s cannot vary", s.main, key)
		}
		text, isGiven := s.Resources[key]
		if !isGiven {
			continue
		}
		if size, err := config.ParseSize(text); key == "memory" && err == nil {
			text = fmt.Sprint(int64((size+config.MiB-1)/config.MiB), "M")
		}
		maps.DeleteFunc(options, func(name string, o sbatch.Option) bool {
			return slices.Contains(names, name) || key == "gpus" && name == "gres" && strings.HasPrefix(o.Value, "gpu")
		})
		if key != "gpus" || text != "0" {
			options[names[0]] = sbatch.Option{Name: names[0], Value: text}
		}
	}

	var written []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		o := options[name]
		if written = append(written, o.String()); !s.Account.AsWritten && amount(o) == 0 {
			return fmt.Errorf("%s, %w", s.main, o.Errorf(onlyAtOwnSite))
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
