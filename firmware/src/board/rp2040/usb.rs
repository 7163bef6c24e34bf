//! The serial port on USB.
//!
//! Its interrupt only masks itself and wakes the loop, which moves one packet each way in a turn.
//! So no host holds up the other ports, whether it floods this one or never reads it.

use cortex_m::peripheral::NVIC;
use cortex_m::singleton;
use heapless::{String, Vec};
use rp2040_hal::Sio;
use rp2040_hal::clocks::UsbClock;
use rp2040_hal::pac::{RESETS, USBCTRL_DPRAM, USBCTRL_REGS};
use rp2040_hal::usb::UsbBus;
use usb_device::bus::UsbBusAllocator;
use usb_device::device::{
    StringDescriptors, UsbDevice, UsbDeviceBuilder, UsbDeviceState, UsbVidPid,
};
use usbd_serial::{CdcAcmClass, USB_CLASS_CDC};

use super::{Driver, PORT_INTERRUPTS, USB, VBUS, flash, registers, start_port};
use crate::board::BATCH;

/// Raspberry Pi's id for a plain serial port on an RP2040; such devices differ by their strings.
const ID: UsbVidPid = UsbVidPid(0x2e8a, 0x000a);
const PACKET_LEN: u8 = 64;
const _: () = assert!(PACKET_LEN as usize <= BATCH, "the loop takes a whole packet in a turn");
/// Erratum RP2040-E15: behind a Raspberry Pi 4 or 400, a packet of over 50 bytes to the host can
/// hang the controller. After a full packet the host would also wait for more.
const SENT_LEN: usize = 48;

static PORT: Driver<Port> = Driver::new();

struct Port {
    device: UsbDevice<'static, UsbBus>,
    /// It claims no AT commands, so `ModemManager` does not probe it.
    serial: CdcAcmClass<'static, UsbBus>,
    /// What waits for the host.
    packet: Vec<u8, SENT_LEN>,
}

pub(super) fn start(
    registers: USBCTRL_REGS,
    memory: USBCTRL_DPRAM,
    clock: UsbClock,
    resets: &mut RESETS,
) -> Option<()> {
    let number = singleton!(: String<16> = hexadecimal(flash::unique_id()))?;
    let bus = UsbBus::new(registers, memory, clock, true, resets);
    let bus = singleton!(: UsbBusAllocator<UsbBus> = UsbBusAllocator::new(bus))?;
    let serial = CdcAcmClass::new(bus, PACKET_LEN.into());
    let strings = StringDescriptors::default()
        .manufacturer("lifesign")
        .product("dongle")
        .serial_number(number);
    let builder = UsbDeviceBuilder::new(bus, ID).device_class(USB_CLASS_CDC).strings(&[strings]);
    let device = builder.ok()?.max_packet_size_0(PACKET_LEN).ok()?.build();
    PORT.set(Port { device, serial, packet: Vec::new() });
    follow_vbus();
    Some(())
}

/// Pulls D+ up only while the host has power (USB 2.0, 7.1.5), and returns whether it has. The
/// other node keeps the board running meanwhile.
pub(in crate::board) fn follow_vbus() -> bool {
    let (has_power, usb) = (Sio::read_bank0() & VBUS != 0, registers().USBCTRL_REGS);
    if usb.sie_ctrl().read().pullup_en().bit() != has_power {
        usb.sie_ctrl().modify(|_, it| it.pullup_en().bit(has_power));
        make_due();
    }
    has_power
}

fn hexadecimal(number: u64) -> String<16> {
    let digits = number.to_be_bytes().into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

/// Has the loop serve the port in its next turn.
pub(super) extern "C" fn make_due() {
    NVIC::mask(PORT_INTERRUPTS[USB]);
}

pub(in crate::board) fn is_due() -> bool {
    !NVIC::is_enabled(PORT_INTERRUPTS[USB])
}

/// Moves one packet each way, as far as the host lets it.
pub(super) fn exchange(receive: impl FnMut(u8), mut send: impl FnMut() -> Option<u8>) {
    PORT.with(|Port { device, serial, packet }| {
        device.poll(&mut [serial]);
        let mut bytes = [0; PACKET_LEN as usize];
        let count = serial.read_packet(&mut bytes).unwrap_or(0);
        bytes.into_iter().take(count).for_each(receive);
        if !follow_vbus() || device.state() != UsbDeviceState::Configured {
            // As on a UART without a cable.
            while send().is_some() {}
            return packet.clear();
        }
        let room = packet.capacity() - packet.len();
        packet.extend(core::iter::from_fn(send).take(room));
        if !packet.is_empty() && serial.write_packet(packet).is_ok() {
            packet.clear();
        }
    });
    // It stays pending if the controller still has something.
    NVIC::unpend(PORT_INTERRUPTS[USB]);
    start_port(USB);
}
