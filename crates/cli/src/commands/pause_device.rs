//! `cluster pause-device` and `resume-device`: stops and restarts the flow of work to devices.

use clap::ArgGroup;
use http_api::{DeviceSelection, DevicesPaused};
use shared::group::GroupName;
use shared::ids::WorkerId;

use crate::connection::settings::ServerArgs;
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("devices").required(true))]
pub(crate) struct DeviceArgs {
    /// Worker ids, as listed by `cluster workers --all`
    #[arg(value_name = "WORKER", group = "devices")]
    workers: Vec<WorkerId>,
    /// Select the members of this group, also those that are away
    #[arg(long, value_name = "NAME", group = "devices")]
    group: Option<GroupName>,
    /// Select all members, also those that are away
    #[arg(long, group = "devices")]
    all: bool,
    #[command(flatten)]
    server: ServerArgs,
}

impl DeviceArgs {
    fn selection(&self) -> DeviceSelection {
        match &self.group {
            Some(group) => DeviceSelection::Group(group.clone()),
            None if self.all => DeviceSelection::All(true),
            None => DeviceSelection::Workers(self.workers.clone()),
        }
    }
}

pub(super) fn pause(args: &DeviceArgs) -> Result<(), Failure> {
    print(&args.server.client()?.pause_devices(&args.selection())?);
    Ok(())
}

pub(super) fn resume(args: &DeviceArgs) -> Result<(), Failure> {
    print(&args.server.client()?.resume_devices(&args.selection())?);
    Ok(())
}

fn print(response: &DevicesPaused) {
    let state = if response.paused { "paused" } else { "resumed" };
    if response.workers.is_empty() {
        output::out("No devices.");
    }
    for worker in &response.workers {
        output::out(&format!("Worker {worker}: {state}"));
    }
}
