package apiserver

import (
	"context"
	"regexp"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// serverLine matches the line with the server's URL in a kubeconfig for one cluster, as kubeadm writes it.
var serverLine = regexp.MustCompile(`(?m)^(\s*server: *)(\S+) *$`)

// serverIn returns the server's URL in a kubeconfig for one cluster, or "".
func serverIn(kubeconfig string) string {
	if found := serverLine.FindStringSubmatch(kubeconfig); found != nil {
		return found[2]
	}
	return ""
}

// serverAnnotation is an annotation with the URL of the API server. Changing it in the DaemonSet replaces the pods,
// which read the URL only when they start.
const serverAnnotation = "etcd-restore/api-server"

// LeadProxies points kube-proxy at another API server: it writes the URL server into the kubeconfig of all
// kube-proxies, and replaces their pods. It changes nothing if they already use this URL,
// or if kubeadm has not installed kube-proxy in this cluster.
func (c *Client) LeadProxies(ctx context.Context, server string) error {
	const namespace, name, key = "kube-system", "kube-proxy", "kubeconfig.conf"
	config, err := c.kube.CoreV1().ConfigMaps(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}

	if now := serverIn(config.Data[key]); now != "" && now != server {
		config.Data[key] = serverLine.ReplaceAllString(config.Data[key], "${1}"+server)
		metav1.SetMetaDataAnnotation(&config.ObjectMeta, serverAnnotation, server)
		if _, err := c.kube.CoreV1().ConfigMaps(namespace).Update(ctx, config, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	if config.Annotations[serverAnnotation] != server {
		return nil
	}

	proxies, err := c.kube.AppsV1().DaemonSets(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if proxies.Spec.Template.Annotations[serverAnnotation] == server {
		return nil
	}

	metav1.SetMetaDataAnnotation(&proxies.Spec.Template.ObjectMeta, serverAnnotation, server)
	_, err = c.kube.AppsV1().DaemonSets(namespace).Update(ctx, proxies, metav1.UpdateOptions{})
	return err
}
