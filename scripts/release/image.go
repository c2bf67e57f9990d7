package main

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"consort/coordinator/downloads"
)

// imageUser is the id of the account in the image.
const imageUser = 65532

const mediaType = "application/vnd.oci.image."

// writeImage writes an OCI archive of the coordinator. The image has one layer, and no base image or shell.
func (r *release) writeImage(coordinator program) error {
	layer := r.tarOf(r.imageFiles(coordinator))
	packed := gzipped(layer)
	config := jsonOf(object{
		"created": r.version.time, "os": "linux", "architecture": coordinator.processor(),
		"rootfs": object{"type": "layers", "diff_ids": []string{digest(layer)}},
		"config": object{
			"User":         fmt.Sprintf("%d:%[1]d", imageUser),
			"Env":          []string{"PATH=/usr/bin"},
			"Entrypoint":   []string{"/usr/bin/consort"},
			"Cmd":          []string{"coordinator", "--config", "/" + settingsPath},
			"ExposedPorts": object{"8080/tcp": object{}, "2222/tcp": object{}},
			"Volumes":      object{"/var/lib/consort": object{}},
			"Labels":       object{"org.opencontainers.image.version": r.version.program},
		},
	})
	manifest := jsonOf(object{
		"schemaVersion": 2, "mediaType": mediaType + "manifest.v1+json",
		"config": descriptor("config.v1+json", config), "layers": []object{descriptor("layer.v1.tar+gzip", packed)},
	})

	name := "localhost/consort:" + r.version.program
	image := descriptor("manifest.v1+json", manifest)
	image["annotations"] = object{"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
	archive := r.tarOf([]file{
		plain("oci-layout", jsonOf(object{"imageLayoutVersion": "1.0.0"})),
		plain("index.json", jsonOf(object{"schemaVersion": 2, "manifests": []object{image}})),
		plain("manifest.json", jsonOf([]object{{ // "docker load" reads this file instead of index.json
			"Config": blobPath(config), "Layers": []string{blobPath(packed)}, "RepoTags": []string{name},
		}})),
		plain(blobPath(manifest), manifest), plain(blobPath(config), config), plain(blobPath(packed), packed),
	})
	return r.write(r.fileName(coordinator)+".oci.tar", content(archive))
}

func (r *release) imageFiles(coordinator program) []file {
	programs := append(r.offeredFiles(coordinator), executable("bin/"+downloads.ClientName, coordinator.data))
	return slices.Concat(below("usr", programs), []file{
		plain("etc/passwd", fmt.Appendf(nil, "consort:x:%d:%[1]d::/var/lib/consort:/sbin/nologin\n", imageUser)),
		plain("etc/group", fmt.Appendf(nil, "consort:x:%d:\n", imageUser)),
		plain("etc/ssl/certs/ca-certificates.crt", publicAuthorities()),
		{path: "var/lib/consort", mode: fs.ModeDir | 0o700, owner: imageUser},
		{path: "tmp", mode: fs.ModeDir | 0o777},
	})
}

// publicAuthorities returns Mozilla's root certificates, which logins, mails and object stores need. Those with a
// constraint are left out, because a PEM file cannot state it.
func publicAuthorities() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

func blobPath(data []byte) string { return "blobs/" + strings.Replace(digest(data), ":", "/", 1) }

func descriptor(kind string, data []byte) object {
	return object{"mediaType": mediaType + kind, "digest": digest(data), "size": len(data)}
}
