package imports

import (
	"context"

	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// ImportUsers imports accounts in their order, and returns an outcome for each. After an error, some may be imported.
func (s *Service) ImportUsers(
	ctx context.Context, p auth.Principal, source string, users []userapi.ImportedUser,
) ([]userapi.ImportOutcome, error) {
	if err := s.begin(ctx, p, source, len(users)); err != nil {
		return nil, err
	}
	run, err := s.cfg.Accounts.NewUserImport(ctx, p, source, users)
	if err != nil {
		return nil, err
	}
	outcomes := make([]userapi.ImportOutcome, len(users))
	for i, u := range users {
		if outcomes[i], err = run.Add(ctx, u); err != nil {
			outcomes[i], err = refusal(err)
		}
		if err != nil {
			return nil, err
		}
	}
	return outcomes, nil
}

// ImportApplication imports the token of an application.
func (s *Service) ImportApplication(
	ctx context.Context, p auth.Principal, app userapi.ImportedApplication,
) (userapi.ImportOutcome, error) {
	if err := s.Allow(ctx, p); err != nil {
		return userapi.ImportOutcome{}, err
	}
	outcome, err := s.cfg.Accounts.ImportApplication(ctx, p, app)
	if err != nil {
		return refusal(err)
	}
	return outcome, nil
}
