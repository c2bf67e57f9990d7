package coordinator_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// packageWorld has two authors, and a site that installs packages. The bytes of a package are its name and version.
type packageWorld struct {
	*coordtest.World
	ada, eve *userapi.Client
}

const packageSize = 10_000

var usualOffer = packages.Offer{Platform: packages.X86, Glibc: "2.34", MaxBytes: 1e9, MaxFiles: 1000}

func withPackages(t *testing.T, test func(packageWorld)) {
	withChains(t, func(chains *chainWorld) {
		w := packageWorld{World: chains.World}
		w.ada, w.eve = w.author("ada"), w.author("eve")
		w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Packages = &usualOffer }
		test(w)
	})
}

func (w packageWorld) author(name string) *userapi.Client {
	w.must(w.API().AddUser(w.T.Context(), userapi.SaveUser{Name: name, Roles: &[]string{"author"}}))
	token, err := w.API().AddToken(w.T.Context(), userapi.AddToken{User: name})
	w.must(err)
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: token.Token, HTTPClient: w.Client})
	w.must(err)
	return c
}

func (w packageWorld) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

func (w packageWorld) refuses(err error, words ...string) {
	w.T.Helper()
	w.WantWords(fmt.Sprint(err), words...)
}

func packageContent(p packages.Package) *strings.Reader {
	return strings.NewReader(fmt.Sprintf("%*s", packageSize, p.Name+p.Version))
}

// code returns name@version with packages such as "numpy=2", and an installer.
func (w packageWorld) code(ref string, list ...string) *definition.Bundle {
	e := packages.Environment{Platform: packages.X86, Glibc: "2.28", Bytes: 1e6, Files: 100}
	for _, text := range append([]string{"micromamba=2"}, list...) {
		p := packages.Package{Kind: packages.Conda, Channel: "forge", File: text + ".conda", Size: packageSize}
		p.Name, p.Version, _ = strings.Cut(text, "=")
		content, _ := io.ReadAll(packageContent(p))
		p.SHA256, p.Python = fmt.Sprintf("%x", sha256.Sum256(content)), strings.TrimSuffix(p.Name, "-base")
		e.Packages = append(e.Packages, p)
	}
	e.Packages[0].Kind = packages.Installer
	lock := packages.Lock{Table: packages.Table{Conda: []string{"micromamba"}}.Fingerprint(), Environments: []packages.Environment{e}}
	name, version, _ := strings.Cut(ref, "@")
	text := strings.Replace(fmt.Sprintf(stepCode, version, ""), "step", name, 1) + `packages.conda = ["micromamba"]`
	b, err := definition.FromFiles(map[string][]byte{definition.MainFile: []byte(text), packages.LockFile: lock.Text()})
	w.must(err)
	return b
}

// publish checks how many packages must be sent.
func (w packageWorld) publish(c *userapi.Client, b *definition.Bundle, draft bool, want int) {
	w.T.Helper()
	missing, err := c.MissingPackages(w.T.Context(), b.Definition)
	if err != nil || len(missing) != want {
		w.T.Fatalf("the server asks for %d packages (%v), want %d", len(missing), err, want)
	}
	for _, p := range missing {
		upload := userapi.Upload{FileName: p.File, Content: packageContent(p), Size: p.Size}
		_, err := c.Upload(w.T.Context(), upload, userapi.UploadOptions{})
		w.must(err)
	}
	_, err = c.Publish(w.T.Context(), b, draft)
	w.must(err)
}

func (w packageWorld) wantCounted(c *userapi.Client, want int64) {
	w.T.Helper()
	if u, err := c.Account(w.T.Context(), ""); err != nil || u.UsedBytes-u.DefinitionBytes != want*packageSize ||
		u.PackageBytes != want*packageSize {
		w.T.Fatalf("the author uses %+v (%v), want %d packages", u, err, want)
	}
}

func TestPackagesCountOnce(t *testing.T) {
	withPackages(t, func(w packageWorld) {
		ctx, first := w.T.Context(), w.code("fit@1", "astropy=7", "numpy=2")
		w.publish(w.ada, first, false, 3)
		w.publish(w.ada, w.code("fit@2", "astropy=8", "numpy=2"), false, 1)
		w.publish(w.ada, w.code("other@1", "numpy=2"), false, 0)
		w.wantCounted(w.ada, 4)

		var many []string
		for i := range state.PackagesAtOnce + 10 {
			many = append(many, fmt.Sprintf("p%d=1", i))
		}
		w.publish(w.ada, w.code("fit@3", many...), true, len(many))
		w.wantCounted(w.ada, int64(4+len(many)))
		w.must(w.ada.DeleteDraft(ctx, "fit@draft"))
		w.wantCounted(w.ada, 4)

		job := w.Run("fit@1")
		w.refuses(w.ada.DeletePackages(ctx, "fit@1"), "withdraw it first")
		w.must(w.ada.SetDefinitionStatus(ctx, "fit@1", userapi.DefinitionStatus{Status: "withdrawn", Reason: "old"}))
		w.refuses(w.ada.DeletePackages(ctx, "fit@1"), "unfinished jobs")
		w.TakeLeaseOf(job).Commit(siteapi.Facts{}, coordtest.MainOutput("{}"))
		w.refuses(w.eve.DeletePackages(ctx, "fit@1"), "only the authors")
		w.must(w.ada.DeletePackages(ctx, "fit@1"))
		w.wantCounted(w.ada, 3)

		undo := userapi.DefinitionStatus{Status: "published"}
		w.refuses(w.ada.SetDefinitionStatus(ctx, "fit@1", undo), "publish the same files again")
		w.publish(w.ada, first, false, 1)
		w.must(w.ada.SetDefinitionStatus(ctx, "fit@1", undo))
	})
}

func TestHashGivesNoPackage(t *testing.T) {
	withPackages(t, func(w packageWorld) {
		secret := w.code("fit@1", "secret=1")
		w.publish(w.ada, secret, true, 2)
		if missing, err := w.eve.MissingPackages(w.T.Context(), secret.Definition); len(missing) != 2 {
			w.T.Errorf("another author must send %d packages (%v), want both", len(missing), err)
		}
		if _, err := w.eve.Publish(w.T.Context(), w.code("copy@1", "secret=1"), false); !userapi.IsPackagesMissing(err) {
			w.T.Errorf("publishing another's package by its hash: %v, want that it is missing", err)
		}

		own := w.code("own@1", "numpy=2")
		w.publish(w.eve, own, false, 2)
		attempt := w.TakeLeaseOf(w.Run("own"))
		for code, status := range map[*definition.Bundle]int{own: http.StatusOK, secret: http.StatusNotFound} {
			sha := code.Definition.Lock.All()[1].SHA256
			w.Want(status, w.GetAs(w.Site.Token(), attempt.Path()+"/content/"+sha))
			w.Want(status, w.GetAs(coordtest.Operator, "/api/v1/definitions/own/files/"+sha))
		}
	})
}

func TestOutdatedLockIsRefused(t *testing.T) {
	withPackages(t, func(w packageWorld) {
		files := w.code("fit@1", "numpy=2").Contents()
		files[definition.MainFile] = bytes.Replace(files[definition.MainFile], []byte(`"micromamba"`), []byte(`"scipy"`), 1)
		for range 2 {
			b, err := definition.FromFiles(files)
			w.must(err)
			_, err = w.ada.Publish(w.T.Context(), b, false)
			w.refuses(err, "creates the lock file")
			delete(files, packages.LockFile)
		}
	})
}

func TestSitesThatInstallNothing(t *testing.T) {
	withPackages(t, func(w packageWorld) {
		w.publish(w.ada, w.code("fit@1", "numpy=2"), false, 2)
		job := w.Run("fit")
		for reason, change := range map[string]func(*siteapi.PollRequest){
			"add [packages]":    func(r *siteapi.PollRequest) { r.Packages = nil },
			"only for linux-64": func(r *siteapi.PollRequest) { r.Packages.Platform = packages.ARM },
			"need glibc 2.28":   func(r *siteapi.PollRequest) { r.Packages.Glibc = "2.17" },
			"have 100 files":    func(r *siteapi.PollRequest) { r.Packages.MaxFiles = 99 },
		} {
			w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Packages = new(usualOffer); change(r) }
			if leases := w.Site.Poll(1, 3).Leases; len(leases) > 0 {
				w.T.Fatalf("the site got the job, want the reason %q", reason)
			}
			w.WantReason(job, reason)
		}
	})
}

func TestSiteWithEnvironmentIsPreferred(t *testing.T) {
	for _, has := range []siteapi.Environment{{State: siteapi.Installed}, {State: siteapi.InstallFailed, Paused: true, Log: "broken"}} {
		withPackages(t, func(w packageWorld) {
			code, other := w.code("fit@1", "numpy=2"), w.AddSite("other")
			w.publish(w.ada, code, false, 2)
			has.ID = code.Definition.Lock.Environments[0].ID
			other.ChangePoll = w.Site.ChangePoll
			roomy, small := w.Site.PollRequest(8, 20), other.PollRequest(1, 20)
			if has.Paused {
				roomy.Environments = []siteapi.Environment{has}
			} else {
				small.Environments = []siteapi.Environment{has}
			}
			atRoomy, atSmall := w.HoldPoll(w.Site, roomy), w.HoldPoll(other, small)
			time.Sleep(time.Second)
			w.Run("fit")
			if a, b := len((<-atRoomy).Leases), len((<-atSmall).Leases); a != 0 || b != 1 {
				w.T.Errorf("with %+v, the large site got %d jobs and the small one %d; want 0 and 1", has, a, b)
			}
			for c, want := range map[*userapi.Client]bool{w.ada: has.Paused, w.eve: false} {
				if d, err := c.Definition(w.T.Context(), "fit"); err != nil || strings.Contains(fmt.Sprint(d.Installations), "broken") != want {
					w.T.Errorf("got %+v (%v), want the log only for the author", d.Installations, err)
				}
			}
		})
	}
}

func TestRecordNamesPackages(t *testing.T) {
	withPackages(t, func(w packageWorld) {
		var jobs []string
		for i, version := range []string{"7.0", "8.0.1"} {
			code := w.code(fmt.Sprint("fit@", i+1), "astropy-base="+version, "numpy=2")
			w.publish(w.ada, code, false, 3-2*i)
			job, lock := w.Run("fit"), code.Definition.Lock
			used := []siteapi.Software{{Name: packages.AsSoftware, Version: lock.Environments[0].ID}}
			w.TakeLeaseOf(job).Commit(siteapi.Facts{Software: used}, coordtest.MainOutput("{}"))
			jobs = slices.Insert(jobs, 0, coordtest.JobID(job))
			w.WantWords(w.GetAs(coordtest.Operator, job+"/provjson").Text(), lock.SHA256, "forge::astropy-base="+version, "author's statement")
			w.WantWords(w.GetAs(coordtest.Operator, "/jobs/"+jobs[0]).Text(), lock.SHA256, "astropy-base "+version)
		}

		for software, want := range map[string][]string{"astropy@8.0.1": jobs[:1], "numpy@2": jobs, "numpy@1": nil} {
			var got []string
			for cursor, more := "", true; more; more = cursor != "" {
				var page struct {
					Jobs []struct{ ID string }
					Next string
				}
				w.JSON(coordtest.Operator, "/provenance/jobs?limit=1&software="+software+"&cursor="+cursor, &page)
				for _, j := range page.Jobs {
					got = append(got, j.ID)
				}
				cursor = page.Next
			}
			if !slices.Equal(got, want) {
				w.T.Errorf("%s finds %v, want %v", software, got, want)
			}
		}

		var diff struct{ Lines []provenance.Line }
		w.JSON(coordtest.Operator, "/provenance/diff?a="+jobs[0]+"&b="+jobs[1], &diff)
		differ := slices.DeleteFunc(diff.Lines, func(l provenance.Line) bool { return l.Same || l.Section == "definition" })
		if len(differ) != 1 || differ[0].Name != "astropy-base" {
			w.T.Errorf("the jobs differ in %+v, want only astropy-base", differ)
		}
	})
}
