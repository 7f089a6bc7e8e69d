"""The client, the CLI and the server evaluate PEP 508 markers with the values that devices report."""

import os
import platform
import sys

from cluster_client._packing._packages._wheels import _MARKERS


def reported():
    return {
        "implementation_name": sys.implementation.name,
        "implementation_version": ".".join(map(str, sys.implementation.version[:3])),
        "os_name": os.name,
        "platform_machine": platform.machine(),
        "platform_python_implementation": platform.python_implementation(),
        "platform_release": platform.release(),
        "platform_system": platform.system(),
        "platform_version": platform.version(),
        "python_full_version": platform.python_version(),
        "python_version": ".".join(platform.python_version_tuple()[:2]),
        "sys_platform": sys.platform,
    }


def test_devices_report_the_clients_marker_values(real_pool):
    assert real_pool.submit(reported).result() == _MARKERS
