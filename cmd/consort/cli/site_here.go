package cli

import (
	"os"
	"path/filepath"

	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// federationFolder returns the folder below ~/.consort for a server's ClusterID.
func federationFolder(federation string) string { return filelist.Hash([]byte(federation))[:8] }

// sitesOfThisMachine returns the names of the sites whose agent belongs to this account. federation is the server's
// ClusterID. Only local files decide, so a server cannot pass off another site as this one.
func (a *App) sitesOfThisMachine(federation string, own []userapi.Site) []string {
	var names []string
	for _, site := range own {
		if a.isSiteHere(federationFolder(federation), site.Name) {
			names = append(names, site.Name)
		}
	}
	return names
}

func (a *App) isSiteHere(folder, site string) bool {
	_, err := os.Stat(a.localSiteFile(folder, site, "agent.toml"))
	return err == nil
}

// localSiteFile returns the path that a file of a site has in this account, or "" if there can be none.
func (a *App) localSiteFile(folder, site, name string) string {
	home := a.Getenv("HOME")
	if home == "" || !ids.ValidSite(site) {
		return ""
	}
	return filepath.Join(home, ".consort", folder, site, name)
}

// LinkDevSite makes the site of "consort dev --batch" one of this machine. config is the path of its agent.toml.
func (a *App) LinkDevSite(federation, site, config string) error {
	link := a.localSiteFile(federationFolder(federation), site, "agent.toml")
	config, err := filepath.Abs(config)
	if err != nil || link == "" {
		return err
	}

	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return err
	}
	if err := os.RemoveAll(link); err != nil {
		return err
	}
	return os.Symlink(config, link)
}
