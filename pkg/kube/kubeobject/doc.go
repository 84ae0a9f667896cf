// Package kubeobject reads Kubernetes objects from an etcd keyspace. It lists the objects at a revision,
// decodes them, and sums up how much space each resource takes.
//
// An API server stores an object under
//
//	PREFIX/RESOURCE/[NAMESPACE/]NAME         built-in kinds
//	PREFIX/GROUP/RESOURCE/[NAMESPACE/]NAME   custom resources, CRDs, APIServices
//
// as one of
//
//	k8s\0 runtime.Unknown in protobuf        built-in kinds
//	{...}                                    JSON: custom resources, CRDs, APIServices
//	d9 d9 f7 ...                             CBOR: custom resources, if so configured
//	k8s:enc:PROVIDER:VERSION:KEY:...         any of these, encrypted
//
// (k8s.io/apimachinery/pkg/runtime/serializer, k8s.io/apiserver/pkg/storage/value). API servers also store
// internal data below PREFIX. No value is trusted: a value that is damaged or not an object causes an error
// for its key only.
//
// secretcopy.go finds the annotations of a Secret that contain its data.
//
// kubectl apply, kapp, Rancher and other tools store a copy of an object in an annotation, as JSON or YAML, and some
// compress it. AnnotationsWithSecretData knows none of their names: it decodes each annotation, and searches it for the values.
//
// derived.go recognizes the objects that a cluster creates again without a loss.
package kubeobject
