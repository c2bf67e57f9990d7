package ownscript

import (
	"cmp"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
)

// hasSlurm reports whether one of the user's sites has Slurm. A site that has never said so probably does.
func (a *Account) hasSlurm(site string) bool {
	return cmp.Or(FindSite(a.Sites, site).Batch, "slurm") == "slurm"
}

// mustTranslate reports whether the command continues a stored sweep that has its options as settings of Consort.
func (s *Script) mustTranslate() bool {
	return s.Earlier != nil && s.Earlier.Definition.OwnSite().Slurm == nil
}

// leaveToSlurm passes the options of a job script to its owner's sbatch, which judges them.
func (s *Script) leaveToSlurm() error {
	j := &s.job
	a := s.Account
	if j.header.Skipped != nil {
		s.Warnf("Warning: %s, line %d: sbatch ignores #SBATCH lines that are indented or follow a command.",
			j.name, j.header.Skipped[0])
	}

	header := j.header
	header.Options = slices.DeleteFunc(slices.Clone(header.Options), s.isReplaced)
	if s.Array != nil && j.find("output") == nil && !header.NamesForeignLog() {
		header.Options = slices.Insert(header.Options, 0, sbatch.Option{Name: "output", Value: "slurm-%A_%a.out"})
	}
	given, err := s.resourceOptions()
	if err != nil {
		return err
	}
	arguments := slices.Concat(given, slices.DeleteFunc(slices.Clone(j.arguments), s.isReplaced))

	a.Slurm = &definition.ScriptSlurm{
		Header: header.Lines(), Arguments: slices.Concat(a.Options, sbatch.Words(arguments)), Directory: j.startsIn,
	}
	a.Options = nil
	s.runsOnce = true

	first := map[string]sbatch.Option{}
	for _, o := range slices.Concat(sbatch.FirstComponent(header.Options), sbatch.FirstComponent(arguments)) {
		first[o.Name] = o
	}
	s.describeRequest(first)

	s.Label = s.SlurmRequest().JobName()
	s.Batch.JobName = cmp.Or(s.Label, s.Batch.JobName)
	return nil
}

// SlurmRequest returns what the owner's sbatch gets. Account.Slurm must be set.
func (s *Script) SlurmRequest() sbatch.Request { return s.Account.Slurm.Request(s.variables) }

// describeRequest copies into Consort's own fields what lists, pages and reproductions need to know.
func (s *Script) describeRequest(options map[string]sbatch.Option) {
	s.RunLimit = min(sbatch.Seconds(options["time"].Value), LongestRun)

	if tasks := amount(options["ntasks"]); tasks > 0 && tasks < amount(options["nodes"]) { // Slurm takes fewer nodes
		options["nodes"] = options["ntasks"]
	}
	for key, value := range estimate(options) {
		s.Resources[key] = value
	}
}

// SlurmTrial returns the question with which the site's sbatch judges the request.
func (s *Script) SlurmTrial() siteapi.FileQuestion {
	a := s.Account
	trial := &siteapi.SlurmTrial{Header: a.Slurm.Header, Arguments: slices.Clone(a.Slurm.Arguments)}
	for name, value := range map[string]string{"partition": a.Partition, "account": a.Account, "qos": a.QOS} {
		if value != "" {
			trial.Arguments = append(trial.Arguments, "--"+name+"="+value)
		}
	}
	for name, value := range s.variables {
		if strings.HasPrefix(name, "SBATCH_") {
			trial.Variables = append(trial.Variables, name+"="+value)
		}
	}
	return siteapi.FileQuestion{Trial: trial, Directory: cmp.Or(s.inPlace.SubmitDir, s.inPlace.Directory)}
}
