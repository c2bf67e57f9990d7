package command

import "slices"

// MaxImportedPart is the greatest number of files in one ImportedPart.
const MaxImportedPart = 100

// usesImports reports whether a command imports something, or has an imported file as input.
func (c *Command) usesImports() bool {
	isImported := func(in *Input) bool { return in.GetFormerId()+in.GetFormerHash()+in.GetFormerUrl() != "" }
	return c.GetImportJobs() != nil || c.GetStageImport() != nil || c.GetImportUser() != nil ||
		c.GetAddToken().GetImported() || slices.ContainsFunc(c.GetCreateJob().GetInputs(), isImported) ||
		slices.ContainsFunc(c.GetUpdateJob().GetSetInputs(), isImported)
}
