"""The inhibitor locks of systemd-logind, on a private D-Bus. It refuses the kinds of lock that its arguments name.

It prints the address of the bus, and then the blocking locks after each change. A lock lasts until its holder closes
the file descriptor that it got.
"""

import os
import sys

import dbus
import dbus.service
from dbus.mainloop.glib import DBusGMainLoop
from gi.repository import GLib

NAME = "org.freedesktop.login1"
held: dict[int, str] = {}


def show() -> None:
    print(", ".join(sorted(held.values())) or "none", flush=True)


def release(descriptor: int, _condition: int) -> bool:
    del held[descriptor]
    os.close(descriptor)
    show()
    return False


class Manager(dbus.service.Object):
    @dbus.service.method(f"{NAME}.Manager", in_signature="ssss", out_signature="h")
    def Inhibit(self, what: str, who: str, _why: str, mode: str) -> dbus.types.UnixFd:
        if set(what.split(":")) & set(sys.argv[1:]):
            raise dbus.DBusException("Permission denied", name="org.freedesktop.DBus.Error.AccessDenied")
        ours, theirs = os.pipe()
        # Chromium takes locks that only delay.
        if mode == "block":
            held[ours] = f"{who} blocks {what}"
            GLib.io_add_watch(ours, GLib.PRIORITY_DEFAULT, GLib.IO_HUP, release)
            show()
        duplicate = dbus.types.UnixFd(theirs)
        os.close(theirs)
        return duplicate


bus = dbus.SessionBus(mainloop=DBusGMainLoop())
service = (dbus.service.BusName(NAME, bus), Manager(bus, "/org/freedesktop/login1"))
print(os.environ["DBUS_SESSION_BUS_ADDRESS"], flush=True)
GLib.MainLoop().run()
