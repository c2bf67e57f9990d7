package definitions

import (
	"context"
	"errors"
	"fmt"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/inputschema"
)

// Schema returns the schema of an input that has one. d must be a published definition.
func (s *Service) Schema(
	ctx context.Context, d *definition.Definition, in *definition.Input,
) (*inputschema.Schema, error) {
	ref := d.Name + "@" + d.Version
	if known, ok := s.schemas.Load(in); ok {
		return known.(*inputschema.Schema), nil
	}
	published, err := s.Get(ref)
	if err != nil {
		return nil, err
	}
	compiled, err := inputschema.Compile(ctx, in, s.Files(published.Record))
	if err != nil {
		return nil, fmt.Errorf("read the schema of %s of %s: %w", in.Name, ref, err)
	}
	known, _ := s.schemas.LoadOrStore(in, compiled)
	return known.(*inputschema.Schema), nil
}

// checkSchemas refuses a definition with a wrong schema, or with an example that does not fit its schema.
func checkSchemas(ctx context.Context, bundle *definition.Bundle) error {
	err := inputschema.CheckBundle(ctx, bundle)
	if _, isWrong := errors.AsType[config.Errors](err); isWrong {
		return fmt.Errorf("%w: %s %s: %w", ErrRefused, bundle.Definition.Name, bundle.Definition.Version, err)
	}
	return err
}
