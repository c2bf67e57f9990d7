package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"consort/shared/definition"
	"consort/shared/packages/solve"
	"consort/shared/retry"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

// A site needs a moment to report a new policy, so it is asked several times.
const sitePatience, siteGap = 3 * time.Second, 500 * time.Millisecond

// scriptServer stores and signs the user's scripts. It implements reproduce.Server.
type scriptServer struct {
	*App
	c   *userapi.Client
	key *userkey.Key

	federation string // its id, after Sign

	firstAsked                              time.Time
	lacksKey, lacksIsolation, lacksSoftware bool // why sites have refused
}

func (r *scriptServer) Store(ctx context.Context, own *solve.Project) (string, error) {
	stored, err := r.c.UploadScript(ctx, own.Bundle)
	if userapi.IsPackagesMissing(err) {
		if err = r.sendPackages(ctx, r.c, own); err == nil {
			stored, err = r.c.UploadScript(ctx, own.Bundle)
		}
	}
	return stored.Name + "@" + stored.Version, err
}

// scopeOf returns what each signature for a script names.
func (r *scriptServer) scopeOf(ctx context.Context, digest string) (script.Scope, error) {
	server, err := r.c.Version(ctx)
	if err != nil {
		return script.Scope{}, err
	}
	account, err := r.c.Account(ctx, "")
	if err != nil {
		return script.Scope{}, err
	}
	r.federation = server.ClusterID
	if account.Anonymous {
		account.Name = ""
	}
	return script.Scope{Federation: server.ClusterID, Owner: account.Name, Digest: digest}, nil
}

func (r *scriptServer) Sign(ctx context.Context, ref, digest string, requests []string) error {
	scope, err := r.scopeOf(ctx, digest)
	if err != nil {
		return err
	}
	signed := make([]userapi.SignedRequest, len(requests))
	for i, request := range requests {
		message := userkey.OfRequest(scope.Federation, scope.Owner, digest, request)
		signed[i] = userapi.SignedRequest{SHA256: request, Signature: r.key.Sign(message)}
	}
	return r.c.SignScript(ctx, ref, signed)
}

func (r *scriptServer) Send(ctx context.Context, held userapi.HeldFiles, missing []userapi.SweepFile) error {
	options, endBar, err := r.uploadOptions()
	if err != nil {
		return err
	}
	defer endBar()
	return r.c.SendFiles(ctx, held, missing, 0, options)
}

func (r *scriptServer) Wait(ctx context.Context, sweep string) error {
	if last, err := r.followSweep(ctx, r.c, sweep, 0, &waitProgress{isPassing: true}); last == nil || !last.HasEnded() {
		return err
	}
	return nil
}

func (r *scriptServer) Sites(
	ctx context.Context, b *definition.Bundle, job userapi.Submission,
) (names []string, whyNone string, _ error) {
	r.firstAsked = cmp.Or(r.firstAsked, time.Now())
	answers, err := r.c.CheckScript(ctx, b, job)
	if err != nil {
		return nil, "", err
	}
	for _, s := range answers.Sites {
		if s.Accepts {
			names = append(names, s.Site)
		}
	}
	if names != nil {
		return names, "", nil
	} else if time.Since(r.firstAsked) < sitePatience && retry.Sleep(ctx, siteGap) == nil {
		return r.Sites(ctx, b, job)
	}
	var texts []string
	for _, s := range answers.Sites {
		texts = append(texts, s.Site+": "+s.Text)
		r.lacksSoftware = r.lacksSoftware || strings.HasPrefix(s.Needs, siteapi.FeatureSoftware(""))
		r.lacksKey, r.lacksIsolation = r.lacksKey || s.Rule == "policy", r.lacksIsolation || s.Needs == siteapi.FeatureIsolation
	}
	return nil, "no site accepts it (" + cmp.Or(strings.Join(texts, "; "), "none is online") + ")", nil
}

// allowCommand returns the command with which a site allows the user's scripts.
func (r *scriptServer) allowCommand(ctx context.Context) string {
	allow := "consort-agent allow --scripts --key " + r.key.Public()
	if account, err := r.c.Account(ctx, ""); err == nil && !account.Anonymous {
		allow += " --owners " + shellword.Quote(account.Name)
	}
	return allow
}
