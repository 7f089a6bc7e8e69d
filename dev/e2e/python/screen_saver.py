"""A desktop's screen saver service, which prints whether a program asks it to keep the screen on.

It runs on a private D-Bus and display, and first prints the environment variables that lead to them.
"""

import itertools
import os

import dbus
import dbus.service
from dbus.mainloop.glib import DBusGMainLoop
from gi.repository import GLib

NAME = "org.freedesktop.ScreenSaver"
cookies = itertools.count(1)
held = set()


class ScreenSaver(dbus.service.FallbackObject):
    @dbus.service.method(NAME, in_signature="ss", out_signature="u")
    def Inhibit(self, _program, _reason):
        cookie = next(cookies)
        held.add(cookie)
        print("on", flush=True)
        return cookie

    @dbus.service.method(NAME, in_signature="u")
    def UnInhibit(self, cookie):
        held.discard(cookie)
        print("on" if held else "off", flush=True)


bus = dbus.SessionBus(mainloop=DBusGMainLoop())
service = (dbus.service.BusName(NAME, bus), ScreenSaver(bus, "/"))
print(*(f"{name}={os.environ[name]}" for name in ("DBUS_SESSION_BUS_ADDRESS", "DISPLAY", "XAUTHORITY")), flush=True)
GLib.MainLoop().run()
