# A topic whose readers are known: no change may cost billing an order, ad-hoc readers do not count.
apiVersion: tidemark.dev/v1alpha1
kind: Topic
metadata:
  name: orders
spec:
  topicName: Orders.v1          # the name that clients use; "orders" names only this resource
  partitions: 3
  config:
    retention.ms: 3d
    retention.bytes: 2Gi        # of each partition
    segment.ms: 1h
    segment.bytes: 64Mi
  readers:
    onLoss: Refuse
    ignored:
      - group: scratch-*
        reason: ad-hoc looks at the data
