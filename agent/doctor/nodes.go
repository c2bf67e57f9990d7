package doctor

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"

	"golang.org/x/crypto/ssh"

	"consort/agent"
	"consort/agent/client"
	"consort/agent/staging"
	"consort/shared/siteapi"
)

// coordinators is what the cluster says about its current nodes. It is empty if no coordinator has responded.
type coordinators struct {
	responding string   // the URL that has accepted the site's key
	others     []string // the URLs of nodes that agent.toml does not list
	sftp       []siteapi.SFTP
}

// checkCluster checks that the site reaches the cluster's current nodes, and that they accept its key.
func checkCluster(ctx context.Context, site agent.Config) (all []Result) {
	key, err := site.LoadKey()
	if err != nil {
		all = checkServers(ctx, site, "")
		return append(all, problem("site key", err.Error(), "run chmod 600 on the key file, or restore it from a backup"))
	}

	nodes, accepted := askCoordinators(ctx, site, key)
	all = checkServers(ctx, site, nodes.responding)
	for _, node := range nodes.others {
		all = append(all, checkOtherNode(ctx, node, site.CAFile))
	}
	all = append(all, accepted)
	return append(all, checkUploads(ctx, site, nodes.sftp, key)...)
}

// IsKeyAccepted reports whether the coordinators accept the site's key.
func IsKeyAccepted(ctx context.Context, site agent.Config) bool {
	key, err := site.LoadKey()
	if err != nil {
		return false
	}
	_, result := askCoordinators(ctx, site, key)
	return result.OK
}

// checkServers checks the URLs of agent.toml. responding is a URL that works, or empty.
func checkServers(ctx context.Context, site agent.Config, responding string) (all []Result) {
	for _, server := range site.Servers {
		for _, r := range checkServer(ctx, server, site.CAFile) {
			mayBeRemoved := responding != "" && responding != server && r.Check != "clock"
			if !r.OK && mayBeRemoved {
				r.Fix = "the cluster responds at " + responding + ". If " + server + " has been removed from the cluster, " +
					"replace it in the list servers of agent.toml. Otherwise, " + r.Fix
			}
			all = append(all, r)
		}
	}
	return all
}

// checkOtherNode only gives a note for a node that the site cannot reach, because the agent works without that node.
// Behind a load balancer, the nodes' own URLs are often closed on purpose.
func checkOtherNode(ctx context.Context, node, caFile string) Result {
	for _, r := range checkServer(ctx, node, caFile) {
		if !r.OK && r.Check != "clock" {
			return ok("other node", "note: the agent cannot fail over to "+node+": "+r.Problem)
		}
	}
	return ok("other node", node+" responds")
}

// askCoordinators checks the site's key over HTTPS. Like the agent, it also tries the nodes that the agent has learned.
func askCoordinators(ctx context.Context, site agent.Config, key ed25519.PrivateKey) (coordinators, Result) {
	const check = "site key"
	conf, err := site.ClientConfig(key)
	if err != nil {
		return coordinators{}, problem(check, err.Error(), "correct the key ca in agent.toml")
	}
	c, err := client.New(conf)
	if err != nil {
		return coordinators{}, problem(check, err.Error(), "correct agent.toml")
	}
	defer c.Close()

	for range site.Servers { // each failed call selects the next server
		var self siteapi.Self
		self, err = c.Self(ctx)
		if err == nil {
			current, learned := c.Nodes()
			return coordinators{current, learned, self.SFTP}, ok(check, "the coordinators accept it")
		}
	}
	if client.IsNotTrusted(err) {
		return coordinators{}, problem(check, err.Error(),
			"ask the operator. To enrol again, first move agent.toml and agent.key out of the directory")
	}
	return coordinators{}, problem(check, err.Error(), "solve the network problems above first")
}

// checkUploads checks the SFTP servers that the coordinators name. The addresses in agent.toml are from the day of the
// enrolment, so they matter only if none of the named servers works.
func checkUploads(ctx context.Context, site agent.Config, named []siteapi.SFTP, key ed25519.PrivateKey) []Result {
	pinned, err := site.PinnedSFTP()
	if err != nil {
		return []Result{problem("SFTP", err.Error(), "let the agent's account read this file")}
	}

	var current []Result
	for _, server := range agent.WithPinnedKeys(named, pinned) {
		current = append(current, checkSFTP(ctx, site.Site, server, key))
	}
	if slices.ContainsFunc(current, isOK) {
		return current
	}

	var configured []Result
	for _, server := range pinned {
		isNamed := slices.ContainsFunc(named, func(s siteapi.SFTP) bool { return s.Address == server.Address })
		if !isNamed {
			configured = append(configured, checkSFTP(ctx, site.Site, server, key))
		}
	}
	if len(named) == 0 {
		return configured
	}
	if i := slices.IndexFunc(configured, isOK); i >= 0 { // such as a TCP forwarder
		configured[i].Detail += "; note: the addresses that the coordinators announce do not work from here"
		return configured[i : i+1]
	}
	return current
}

func isOK(r Result) bool { return r.OK }

func checkSFTP(ctx context.Context, site string, server siteapi.SFTP, key ed25519.PrivateKey) Result {
	const check = "SFTP"
	signer, err := ssh.NewSignerFromSigner(key)
	if err != nil {
		return problem(check, err.Error(), "enrol the site again")
	}
	hostKey, _, _, _, err := ssh.ParseAuthorizedKey([]byte(server.HostKey))
	if err != nil {
		return problem(check, "sftp.host_key: "+err.Error(), "correct agent.toml")
	}
	uploader, err := staging.NewUploader(staging.Config{
		Addr: server.Address, Site: site, Signer: signer, HostKey: hostKey, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return problem(check, err.Error(), "correct agent.toml")
	}

	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	err = uploader.Check(ctx)
	switch {
	case errors.Is(err, staging.ErrHostKey):
		return problem(check, server.Address+": "+err.Error(),
			"the agent sends no results to a server whose host key it does not know. Ask the operator for the "+
				"host key, and correct sftp.host_key in agent.toml")
	case err != nil:
		return problem(check, server.Address+": "+err.Error(), "ask the operator whether this coordinator is running. "+
			"If it is, your firewall must allow connections to "+server.Address+", either directly or through the "+
			"proxy (HTTP CONNECT)")
	}
	return ok(check, server.Address+" has the expected host key and accepts the site's key")
}
