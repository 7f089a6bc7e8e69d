"""A browser made of Qt WebEngine, which cannot open tabs by the DevTools protocol.

The arguments are a profile directory and Chromium's flags. Each line of input names a profile, and opens an empty tab
in it. The profile with the empty name is stored on disk. The end of the input closes the browser.
"""

import os
import sys

from PySide6.QtCore import QSocketNotifier, QUrl
from PySide6.QtWebEngineCore import QWebEnginePage, QWebEngineProfile
from PySide6.QtWebEngineWidgets import QWebEngineView
from PySide6.QtWidgets import QApplication

application = QApplication(["browser", "--webEngineArgs", *sys.argv[2:]])
application.setQuitOnLastWindowClosed(False)
profiles = {"": QWebEngineProfile("default")}
profiles[""].setPersistentStoragePath(sys.argv[1])
views: list[QWebEngineView] = []


def open_tabs() -> None:
    names = os.read(0, 4096).decode().splitlines()
    if not names:
        application.quit()
    for name in names:
        if name not in profiles:
            profiles[name] = QWebEngineProfile()
        view = QWebEngineView()
        view.setPage(QWebEnginePage(profiles[name], view))
        view.page().windowCloseRequested.connect(view.deleteLater)
        view.resize(1280, 900)
        view.show()
        view.load(QUrl("about:blank"))
        views.append(view)


notifier = QSocketNotifier(0, QSocketNotifier.Read)
notifier.activated.connect(open_tabs)
application.exec()
