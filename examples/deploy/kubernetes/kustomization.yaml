resources: [cluster.yaml, billing.yaml, orders.yaml, proxy.yaml]
images:
  - { name: shop, newName: registry.example.com/shop }
