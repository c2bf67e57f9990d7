package agenttest

import (
	"encoding/json"
	"net/http"
	"time"

	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// addAdministratorRoutes adds the requests of an administrator's commands. The only definition is Code(Hello).
func (c *Coordinator) addAdministratorRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	mux.HandleFunc("GET "+siteapi.SelfPath, c.authenticated(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(siteapi.Self{Site: Site, Time: time.Now(), SFTP: []siteapi.SFTP{c.SFTP}})
	}))
	mux.HandleFunc("GET "+siteapi.DefinitionPath+"/code", c.authenticated(func(w http.ResponseWriter, _ *http.Request) {
		answer := siteapi.DefinitionFiles{Name: "code", Version: versionOf(Hello)}
		for name, text := range Code(Hello) {
			answer.List = append(answer.List, siteapi.File{Path: name, SHA256: filelist.Hash([]byte(text)), Size: int64(len(text))})
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	mux.HandleFunc("GET "+siteapi.DefinitionPath+"/{ref}/files/{sum}", c.authenticated(func(w http.ResponseWriter, r *http.Request) {
		for _, text := range Code(Hello) {
			if filelist.Hash([]byte(text)) == r.PathValue("sum") {
				_, _ = w.Write([]byte(text))
				return
			}
		}
		http.NotFound(w, r)
	}))
}
