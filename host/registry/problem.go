// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/berth-scheduler/berth/host/clip"
)

// queries are those of URLs in a text. Registries send their clients to storage with a
// signature in the URL, which is as good as a password.
var queries = regexp.MustCompile(`\?[^\s"]+`)

// maxProblem is how many bytes of an error are kept. It may repeat a header, and is logged at each try.
const maxProblem = 512

// problem puts an error of a registry into our words. What the registry writes itself
// isn't repeated: the reader may be another person than the one who may ask it.
func problem(repo *remote.Repository, err error) error {
	host := repo.Reference.Registry
	var answer *errcode.ErrorResponse
	var request *url.Error
	var wrong ContentError
	switch {
	case errors.As(err, &wrong):
		return wrong
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return fmt.Errorf("%s wants a user and a password for %s, got none", host, repo.Reference.Repository)
	case errors.As(err, &answer) && (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden):
		return fmt.Errorf("%s refuses access to %s (status %d): check the credentials for it, and the name", host, repo.Reference.Repository, answer.StatusCode)
	case errors.As(err, &answer):
		return fmt.Errorf("%s: want success, got status %d", host, answer.StatusCode)
	case errors.Is(err, errdef.ErrNotFound):
		return fmt.Errorf("%s has no %s", host, repo.Reference)
	case errors.Is(err, content.ErrMismatchedDigest), errors.Is(err, content.ErrTrailingData):
		return fmt.Errorf("%s sent other bytes than the digest names", host)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s took too long: %w", host, context.DeadlineExceeded)
	case errors.As(err, &request):
		err = request.Err
	}
	return fmt.Errorf("%s: %s", host, queries.ReplaceAllString(clip.Dotted(err.Error(), maxProblem), "?..."))
}
