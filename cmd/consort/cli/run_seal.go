package cli

import (
	"context"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/userapi"
)

// A script is sealed, so that its crate can leave out the names of private files. Sealing changes the digest, so a script
// keeps its plain form wherever the seal would cost the user a stored job or sweep.

// seal replaces the bundle of a new project.
func (r *scriptRun) seal(ctx context.Context) error {
	plain := r.project.Bundle
	earlier := r.script.Earlier
	if r.staysPlain || earlier != nil && !earlier.Definition.IsSealed() {
		return nil
	}
	if earlier == nil && r.asked.IsRepeatable {
		isStored, err := r.isStored(ctx, plain)
		if isStored || err != nil { // --reuse and --key find a job by the digest of its script
			return err
		}
	}

	sealed, err := script.Seal(plain, r.key)
	if err != nil {
		return err
	}
	r.project.Bundle = sealed
	return nil
}

// isStored reports whether the server has this version of the user's script.
func (r *scriptRun) isStored(ctx context.Context, b *definition.Bundle) (bool, error) {
	scope, err := r.scopeOf(ctx, b.Digest)
	if err != nil {
		return false, err
	}

	isStored, err := r.c.HasScript(ctx, ids.ScriptName(scope.Owner, b.Definition.Name), b.Digest)
	if httpStatus(err) != 0 && !userapi.IsTemporary(err) { // the submission reports what matters
		return false, nil
	}
	return isStored, err
}
