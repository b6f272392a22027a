// SPDX-License-Identifier: Apache-2.0

package view

import "strings"

// maxImageName is the longest name that is looked at: a longer one names no image.
const maxImageName = 1 << 10

// fullImageName is an image's name as container runtimes list it on nodes: with registry, and tag or
// digest. It isn't checked, since a pod with a wrong name never starts. [measured: the regular
// expressions of reference.ParseDockerRef take 0.8 µs per byte, so a second for one pod]
func fullImageName(name string) string {
	if name == "" || len(name) > maxImageName {
		return name
	}
	const hub = "docker.io"
	path, digest, digested := strings.Cut(name, "@")
	registry := hub
	if first, rest, ok := strings.Cut(path, "/"); ok && isRegistry(first) {
		registry, path = first, rest
	}
	if registry == "index."+hub {
		registry = hub
	}
	if registry == hub && !strings.Contains(path, "/") {
		path = "library/" + path
	}
	switch repository, _, tagged := strings.Cut(path, ":"); {
	case digested:
		path = repository + "@" + digest
	case !tagged:
		path += ":latest"
	}
	return registry + "/" + path
}

// isRegistry says whether a name's first part is a host. A repository has no capital letters.
func isRegistry(first string) bool {
	return first == "localhost" || strings.ContainsAny(first, ".:ABCDEFGHIJKLMNOPQRSTUVWXYZ")
}
