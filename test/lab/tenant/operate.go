package main

import (
	"context"
	"log"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

const finalizer = "lab.test/withdraw"

var (
	notices    = schema.GroupVersionResource{Group: "lab.test", Version: "v1", Resource: "notices"}
	configMaps = schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}
)

// operate publishes the text of each Notice in a ConfigMap. Like most operators, it acts on the cache of an informer,
// so it only notices a restore if its watch does.
func operate(ctx context.Context) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return err
	}
	handle := func(object any) {
		if err := reconcile(ctx, client, object.(*unstructured.Unstructured).DeepCopy()); err != nil {
			log.Print(err) // the next resync tries again
		}
	}
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: &cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return client.Resource(notices).List(ctx, o)
			},
			WatchFuncWithContext: client.Resource(notices).Watch,
		},
		ObjectType:   &unstructured.Unstructured{},
		ResyncPeriod: 5 * time.Second,
		Handler:      cache.ResourceEventHandlerFuncs{AddFunc: handle, UpdateFunc: func(_, now any) { handle(now) }},
	})
	informer.RunWithContext(ctx)
	return nil
}

// reconcile takes the next step for a Notice. A step that changes the Notice causes the next call.
func reconcile(ctx context.Context, client dynamic.Interface, notice *unstructured.Unstructured) error {
	own := client.Resource(notices).Namespace(notice.GetNamespace())
	finalizers := notice.GetFinalizers()
	switch has := slices.Contains(finalizers, finalizer); {
	case notice.GetDeletionTimestamp() != nil: // the garbage collector deletes the ConfigMap
		notice.SetFinalizers(slices.DeleteFunc(finalizers, func(f string) bool { return f == finalizer }))
	case !has:
		notice.SetFinalizers(append(finalizers, finalizer))
	default:
		return publish(ctx, client, notice)
	}
	_, err := own.Update(ctx, notice, metav1.UpdateOptions{})
	return err
}

// publish writes the ConfigMap, and then the status.
func publish(ctx context.Context, client dynamic.Interface, notice *unstructured.Unstructured) error {
	text, _, err := unstructured.NestedString(notice.Object, "spec", "text")
	if err != nil {
		return err
	}
	published := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": map[string]any{"text": text}}}
	published.SetName("notice-" + notice.GetName())
	published.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(notice, notice.GroupVersionKind())})
	options := metav1.ApplyOptions{FieldManager: "operator", Force: true}
	if _, err := client.Resource(configMaps).Namespace(notice.GetNamespace()).Apply(ctx, published.GetName(), published, options); err != nil {
		return err
	}
	notice.Object["status"] = map[string]any{"published": text, "observedGeneration": notice.GetGeneration()}
	_, err = client.Resource(notices).Namespace(notice.GetNamespace()).UpdateStatus(ctx, notice, metav1.UpdateOptions{})
	return err
}
