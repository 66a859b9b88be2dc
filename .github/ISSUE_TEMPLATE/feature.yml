name: Feature
description: Something that you need and Orana lacks
labels: [enhancement]
body:
  - type: textarea
    id: job
    attributes:
      label: What do you want to get done?
    validations:
      required: true
  - type: textarea
    id: today
    attributes:
      label: How do you do it today?
      description: Name the product and its feature, if you use one.
