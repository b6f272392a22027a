# SPDX-License-Identifier: Apache-2.0

# What a namespace is sure of, and how much it may borrow.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: quotas.example.com
spec:
  group: example.com
  scope: Namespaced
  names:
    kind: Quota
    listKind: QuotaList
    plural: quotas
    singular: elasticquota # kubectl's "quota" must still mean ResourceQuota
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              properties:
                min:
                  description: by resource, what the namespace is sure of
                  type: object
                  additionalProperties:
                    type: string # the policy reads only text, so put numbers in quotes
                    pattern: ^[0-9.]+([munkMGTPE]i?|[eE][-+]?[0-9]{1,2})?$
                max:
                  description: by resource, what its pods may ask for in all; a resource that isn't named has no maximum
                  type: object
                  additionalProperties:
                    type: string # the policy reads only text, so put numbers in quotes
                    pattern: ^[0-9.]+([munkMGTPE]i?|[eE][-+]?[0-9]{1,2})?$
      additionalPrinterColumns:
        - name: Min
          type: string
          jsonPath: .spec.min
        - name: Max
          type: string
          jsonPath: .spec.max
