package job

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
)

// Client creates and observes the Job of one fleet.
type Client struct {
	manifest Manifest
	api      *rest.RESTClient
}

// NewClient returns a client of the cluster that is to run the Job. It makes no request.
func NewClient(config *rest.Config, m Manifest) (*Client, error) {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(batchv1.SchemeGroupVersion, &batchv1.Job{})
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	config = rest.CopyConfig(config)
	config.NegotiatedSerializer, config.Timeout = serializer.NewCodecFactory(scheme).WithoutConversion(), time.Minute
	api, err := rest.UnversionedRESTClientFor(config)
	return &Client{m, api}, err
}

// String names the Job.
func (c *Client) String() string {
	return "job " + c.manifest.Job.Namespace + "/" + c.manifest.Job.Name
}

func (c *Client) jobsRequest(verb string) *rest.Request {
	return c.api.Verb(verb).AbsPath("/apis/batch/v1").Namespace(c.manifest.Job.Namespace).Resource("jobs")
}

func (c *Client) coreRequest(verb, resource string) *rest.Request {
	return c.api.Verb(verb).AbsPath("/api/v1").Namespace(c.manifest.Job.Namespace).Resource(resource)
}

// State is the status of a Job. It is zero if the Job is complete or does not exist.
type State struct {
	Active  bool   // it has not ended
	Ready   int32  // pods that run
	Failure string // why it has failed
}

// State reads the Job's status.
func (c *Client) State(ctx context.Context) (State, error) {
	var j batchv1.Job
	err := c.jobsRequest(http.MethodGet).Name(c.manifest.Job.Name).Do(ctx).Into(&j)
	if apierrors.IsNotFound(err) {
		return State{}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("get %s: %w", c, err)
	}
	for _, is := range j.Status.Conditions {
		switch {
		case is.Status != corev1.ConditionTrue:
		case is.Type == batchv1.JobComplete:
			return State{}, nil
		case is.Type == batchv1.JobFailed:
			return State{Failure: is.Reason + ": " + is.Message}, nil
		}
	}
	s := State{Active: true}
	if j.Status.Ready != nil {
		s.Ready = *j.Status.Ready
	}
	return s, nil
}

// Submit creates the Job, replacing an earlier one, which should have ended.
func (c *Client) Submit(ctx context.Context) error {
	// Kubernetes accepts a Job whose account is missing, and never starts it.
	account := c.manifest.Job.Spec.Template.Spec.ServiceAccountName
	if err := c.coreRequest(http.MethodGet, "serviceaccounts").Name(account).Do(ctx).Error(); apierrors.IsNotFound(err) {
		return fmt.Errorf("create %s: %w; create the service account, and bind it to your cloud role", c, err)
	}
	// The name contains the digest of the content, so an existing ConfigMap is identical.
	if err := sendAsJSON(ctx, c.coreRequest(http.MethodPost, "configmaps"), c.manifest.Waves); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("create the ConfigMap of %s: %w", c, err)
	}
	err := c.jobsRequest(http.MethodDelete).Name(c.manifest.Job.Name).Param("propagationPolicy", string(metav1.DeletePropagationBackground)).Do(ctx).Error()
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete the earlier %s: %w", c, err)
	}
	if err := sendAsJSON(ctx, c.jobsRequest(http.MethodPost), c.manifest.Job); err != nil {
		return fmt.Errorf("create %s: %w", c, err)
	}
	return nil
}

func sendAsJSON(ctx context.Context, r *rest.Request, object any) error {
	data, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return r.SetHeader("Content-Type", "application/json").Body(data).Do(ctx).Error()
}
