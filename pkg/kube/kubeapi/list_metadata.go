package kubeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"path"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// ListMetadata lists one page of objects without their content. If namespace is "", it lists all namespaces.
func ListMetadata(ctx context.Context, client rest.Interface, r schema.GroupVersionResource, namespace string, o metav1.ListOptions) (*metav1.PartialObjectMetadataList, error) {
	const as = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,"
	root := path.Join("/apis", r.Group)
	if r.Group == "" {
		root = "/api"
	}

	body, err := bodyOf(client.Get().AbsPath(root, r.Version).NamespaceIfScoped(namespace, namespace != "").Resource(r.Resource).
		SpecificallyVersionedParams(&o, scheme.ParameterCodec, corev1.SchemeGroupVersion).
		SetHeader("Accept", runtime.ContentTypeProtobuf+as+runtime.ContentTypeJSON+as+runtime.ContentTypeJSON).Do(ctx))
	if err != nil {
		return nil, err
	}

	list := &metav1.PartialObjectMetadataList{}
	body, isProtobuf := bytes.CutPrefix(body, []byte("k8s\x00"))
	if !isProtobuf {
		return list, json.Unmarshal(body, list)
	}

	var envelope runtime.Unknown
	if err := envelope.Unmarshal(body); err != nil {
		return nil, err
	}
	return list, list.Unmarshal(envelope.Raw)
}

// bodyOf is like Result.Raw, but its error contains the status that the API server has sent.
func bodyOf(r rest.Result) ([]byte, error) {
	body, _ := r.Raw()
	return body, r.Error()
}
