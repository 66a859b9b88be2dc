name: Bug
description: Orana does something wrong, or differs from ZooKeeper, Nacos or Eureka
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. SECURITY.md says how to do that in private.
  - type: textarea
    id: fault
    attributes:
      label: What happened, and what did you expect?
      description: If the original product behaves differently, say how.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps that show it
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version of Orana
      description: The output of `orana --version`, or the commit.
    validations:
      required: true
  - type: input
    id: client
    attributes:
      label: Client and its version
      placeholder: Dubbo 3.3.6 with zookeeper://
  - type: textarea
    id: log
    attributes:
      label: Settings and log
      description: The number of members, the output of `orana server --print-config`, and the lines of the log around the fault.
      render: text
