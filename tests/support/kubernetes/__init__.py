"""A Kubernetes cluster in network namespaces.

control_plane.py runs Kubernetes' own servers, and network.py runs dnsmasq. The kubelet and the container runtime need images and
cgroups, so kubelet.py and pod.py stand in for them.
"""
