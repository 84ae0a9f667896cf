package kubeapi

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
)

// Kubelet is what a kubelet has last reported about its Node.
type Kubelet struct {
	Node, Version, OS string
	Ready             bool
}

// Kubelets lists the kubelets of all Nodes. It asks for the table of kubectl get, whose rows are about 30 times smaller than
// the Nodes. timeout is the limit for each page.
func Kubelets(ctx context.Context, client kubernetes.Interface, timeout time.Duration) (all []Kubelet, err error) {
	list := func(ctx context.Context, o metav1.ListOptions) (*nodeTable, error) { return listTable(ctx, client, o) }
	err = Pages(ctx, timeout, metav1.ListOptions{Limit: 2 * PageSize}, list, func(t *nodeTable) error {
		for _, row := range t.Rows {
			status, _, _ := strings.Cut(t.cell(row, "Status"), ",")
			all = append(all, Kubelet{t.cell(row, "Name"), t.cell(row, "Version"), t.cell(row, "OS-Image"), status == "Ready"})
		}
		for _, n := range t.Items {
			all = append(all, Kubelet{n.Name, n.Status.NodeInfo.KubeletVersion, n.Status.NodeInfo.OSImage, IsNodeReady(&n)})
		}
		return nil
	})
	return all, err
}

// IsNodeReady reports whether a Node has the condition Ready.
func IsNodeReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// nodeTable is a page of Nodes.
type nodeTable struct {
	metav1.Table
	Items []corev1.Node `json:"items"` // instead of rows, if a proxy or the client does not support tables
}

func listTable(ctx context.Context, client kubernetes.Interface, o metav1.ListOptions) (*nodeTable, error) {
	raw := client.Discovery().RESTClient()
	if raw == nil {
		list, err := client.CoreV1().Nodes().List(ctx, o)
		if err != nil {
			return nil, err
		}
		return &nodeTable{metav1.Table{ListMeta: list.ListMeta}, list.Items}, nil
	}

	body, err := bodyOf(raw.Get().AbsPath("/api/v1/nodes").SpecificallyVersionedParams(&o, scheme.ParameterCodec, corev1.SchemeGroupVersion).
		Param("includeObject", "None").SetHeader("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1,application/json").Do(ctx))
	if err != nil {
		return nil, err
	}
	t := &nodeTable{}
	return t, json.Unmarshal(body, t)
}

// cell returns "" if the row has no text in that column.
func (t *nodeTable) cell(row metav1.TableRow, column string) string {
	at := slices.IndexFunc(t.ColumnDefinitions, func(c metav1.TableColumnDefinition) bool { return c.Name == column })
	if at < 0 || at >= len(row.Cells) || row.Cells[at] == "<unknown>" {
		return ""
	}
	text, _ := row.Cells[at].(string)
	return text
}
