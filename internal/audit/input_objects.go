package audit

import (
	"path"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// objectURL is the URL of an object as kOps spells it, such as s3://bucket/key.
type objectURL struct{ scheme, bucket, key string }

func parseObjectURL(url string) (o objectURL) {
	o.scheme, url, _ = strings.Cut(url, "://")
	o.bucket, o.key, _ = strings.Cut(url, "/")
	return o
}

func (o objectURL) path() string { return o.bucket + "/" + o.key }

// writeObject returns the command that writes a line of text to an object, with the CLI of its store.
func (in Input) writeObject(url, text string) shell.Line {
	switch o := parseObjectURL(url); o.scheme {
	case "file":
		return shell.Chain(shell.Command("mkdir -p %s", path.Dir(o.path())), shell.Command("echo %s > %s", text, o.path()))
	case "gs":
		return shell.Command("echo %s | gcloud storage cp - %s", text, url)
	case "azureblob":
		return shell.Command("az storage blob upload %s --overwrite --data %s", azureBlobFlags(o), text)
	case "swift":
		return shell.Command("echo %s | swift upload --object-name %s %s -", text, o.key, o.bucket)
	default:
		return shell.Command("echo %s | %s cp - %s", text, s3CLI(in.Shell(), in.Spec.Cloud, o), "s3://"+o.path())
	}
}

// DeleteCommand returns the command that deletes an object from one of a cluster's stores.
func DeleteCommand(t shell.Target, on cluster.Cloud, url string) shell.Line {
	switch o := parseObjectURL(url); o.scheme {
	case "file":
		return shell.Command("rm %s", o.path())
	case "gs":
		return shell.Command("gcloud storage rm %s", url)
	case "azureblob":
		return shell.Command("az storage blob delete %s", azureBlobFlags(o))
	case "swift":
		return shell.Command("swift delete %s %s", o.bucket, o.key)
	default:
		return shell.Command("%s rm %s", s3CLI(t, on, o), "s3://"+o.path())
	}
}

// s3CLI returns aws s3. Outside AWS it gets the endpoint from the variable in which kOps has it. It does not set the credentials,
// because a run removes whatever looks like a secret from its messages.
func s3CLI(t shell.Target, on cluster.Cloud, o objectURL) shell.Line {
	if o.scheme == "s3" && on == cluster.AWS {
		return t.AWS("s3")
	}
	return shell.Command(`aws --endpoint-url "$S3_ENDPOINT" s3`)
}

// azureBlobFlags names the blob at azureblob://ACCOUNT/CONTAINER/NAME.
func azureBlobFlags(o objectURL) shell.Line {
	container, name, _ := strings.Cut(o.key, "/")
	return shell.Command("--auth-mode login --account-name %s --container-name %s --name %s", o.bucket, container, name)
}
