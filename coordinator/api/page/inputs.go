package page

import (
	"consort/coordinator/command"
	"consort/shared/definition"
)

// CanUse reports whether an input can use a result: its content type, without parameters such as charset, and its
// number of files. From format 2, every input takes a collection. The type of a folder is not known, so it always
// fits.
func CanUse(format int, in *definition.Input, out *command.Output) bool {
	if out.Folder {
		return format >= 2
	}
	return in.IsMeantFor(out.ContentType) && (!out.Collection || in.Multiplicity.Many() || format >= 2)
}
