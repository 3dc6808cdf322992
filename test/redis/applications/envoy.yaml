# The limits of Envoy's rate limit service. The window is a year, so that it hardly ever ends during a test.
domain: shop
descriptors:
  - key: user
    rate_limit:
      unit: year
      requests_per_unit: 100
